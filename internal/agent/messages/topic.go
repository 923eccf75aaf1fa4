package messages

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// topicsOf returns the messages that declare a topic, by its name.
func topicsOf(files []protoreflect.FileDescriptor) (map[string]protoreflect.MessageDescriptor, error) {
	all := make(map[string]protoreflect.MessageDescriptor)
	for _, file := range files {
		if err := addTopics(all, file.Messages()); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func addTopics(all map[string]protoreflect.MessageDescriptor, messages protoreflect.MessageDescriptors) error {
	for i := range messages.Len() {
		message := messages.Get(i)
		if name := topicOf(message); name != "" {
			if other := all[name]; other != nil {
				return fmt.Errorf("%s and %s both declare the topic %q: rename one topic", other.FullName(), message.FullName(), name)
			}
			all[name] = message
		}
		if err := addTopics(all, message.Messages()); err != nil {
			return err
		}
	}
	return nil
}

// topicOf returns the option (hearsay.v1.message).topic, or "".
func topicOf(message protoreflect.MessageDescriptor) string {
	for option, value := range message.Options().ProtoReflect().Range {
		if option.FullName() == "hearsay.v1.message" && option.ParentFile().Path() == "hearsay/v1/annotations.proto" {
			return value.Message().Get(option.Message().Fields().ByName("topic")).String()
		}
	}
	return ""
}
