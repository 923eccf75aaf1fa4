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

// emitShardedMap writes the variable for the map of a message.
func emitShardedMap(file *j.File, m *Message) {
	file.ImportName(shardedPath, "sharded")
	// var LinkMap = sharded.Declare[Link]("links")
	value := j.Qual(shardedPath, "Declare").Types(j.Id(m.Name)).Call(j.Lit(m.ShardedMap.FullName))
	file.Add(doc(m.ShardedMap.Name, m.ShardedMap.Doc).Var().Id(m.ShardedMap.Name).Op("=").Add(value))
}
