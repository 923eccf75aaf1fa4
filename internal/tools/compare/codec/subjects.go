package main

// This file lists the messages that are measured, and finds their schemas.

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A subject is a message type that the codecs are compared on.
type subject struct {
	// Name is that of the function in package turns which compares the codecs on this type.
	Name    string
	Message string
	// file declares the message. It is relative to root, as imports are.
	file string
	// root is the folder of the schema. findSubjects sets it.
	root string
	// project has the schema, unless hearsay has it.
	project string
	// pooled are the messages for which vtprotobuf keeps pools.
	pooled []string
}

// Pools slow down vtprotobuf's decoding into a new message, so the comparison of reuse has code of its own.
var ownSubjects = []subject{
	{Name: "Gossip", Message: "Envelope", file: "hearsay/v1/envelope.proto"},
	{Name: "ReusedGossip", Message: "Envelope", file: "hearsay/v1/envelope.proto",
		pooled: []string{"Envelope", "MembershipDelta", "NodeRecord", "StateDelta", "Change"}},
}

var foreignSubjects = []subject{
	{Name: "Traces", Message: "TracesData", file: "opentelemetry/proto/trace/v1/trace.proto",
		project: "open-telemetry/opentelemetry-proto"},
	{Name: "Metrics", Message: "MetricsData", file: "opentelemetry/proto/metrics/v1/metrics.proto",
		project: "open-telemetry/opentelemetry-proto"},
	{Name: "History", Message: "History", file: "temporal/api/history/v1/message.proto", project: "temporalio/api"},
	{Name: "Channels", Message: "GetTopChannelsResponse", file: "grpc/channelz/v1/channelz.proto", project: "grpc/grpc-proto"},
}

func projects() string {
	var names []string
	for _, s := range foreignSubjects {
		names = append(names, s.project)
	}
	return "GitHub's " + strings.Join(slices.Compact(names), ", ")
}

// findSubjects returns hearsay's subjects, and all others if there is a folder of schemas.
func findSubjects(checkout, schemas string) ([]subject, error) {
	var found []subject
	for _, s := range ownSubjects {
		s.root = filepath.Join(checkout, "schema")
		found = append(found, s)
	}
	if schemas == "" {
		return found, nil
	}
	for _, s := range foreignSubjects {
		paths, err := fs.Glob(os.DirFS(schemas), "*/"+s.file)
		if err != nil {
			return nil, err
		}
		if len(paths) == 0 {
			return nil, fmt.Errorf("no subfolder of %s has %s: run git clone https://github.com/%s there", schemas, s.file, s.project)
		}
		s.root = filepath.Join(schemas, strings.TrimSuffix(paths[0], s.file))
		found = append(found, s)
	}
	return found, nil
}
