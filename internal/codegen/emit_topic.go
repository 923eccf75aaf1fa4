package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitTopic writes the variable for the topic of a message.
func emitTopic(file *j.File, m *Message) {
	file.ImportName(topicPath, "topic")
	// var UserChangedTopic = topic.New[UserChanged]("users/changed")
	value := j.Qual(topicPath, "New").Types(j.Id(m.Name)).Call(j.Lit(m.Topic.FullName))
	file.Add(doc(m.Topic.Name, m.Topic.Doc).Var().Id(m.Topic.Name).Op("=").Add(value))
}
