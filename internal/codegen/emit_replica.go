package codegen

import (
	"fmt"

	j "github.com/dave/jennifer/jen"
)

// emitReplica writes the replica of a message and the methods that it needs of the
// message.
func emitReplica(file *j.File, m *Message) {
	emitVersion(file, replicaPath)
	emitReplicaFields(file, m)
	emitReplicaType(file, m)
	for _, f := range m.Replica.Fields {
		if f.Shape == Map {
			emitSetEntry(file, m, f)
			emitRemoveEntry(file, m, f)
			continue
		}
		emitSet(file, m, f)
	}
	for _, o := range m.Replica.Oneofs {
		emitClear(file, m, o.Clear, "oneof "+o.FullName, o.Const)
	}
	emitReplicaVar(file, m)
	emitApplyState(file, m)
	emitAppendState(file, m)
	emitStateEntries(file, m)
}

// emitReplicaFields writes the type of field numbers and its constants.
func emitReplicaFields(file *j.File, m *Message) {
	r := m.Replica
	// type ServiceStateField uint32
	file.Commentf("// %s is the number of a field of %s.", r.Field, m.Name)
	file.Type().Id(r.Field).Uint32()
	file.Line()
	// const (
	// 	ServiceStateFieldVersion ServiceStateField = 1
	// )
	file.Const().DefsFunc(func(g *j.Group) {
		for _, f := range r.Fields {
			g.Add(doc("", f.Doc).Id(f.Const).Id(r.Field).Op("=").Lit(f.Number))
		}
	})
	file.Line()
	var cases []j.Code
	for _, f := range r.Fields {
		cases = append(cases, j.Case(j.Id(f.Const)).Block(j.Return(j.Lit(f.ProtoName))))
	}
	emitString(file, r.Field, cases)
}

// emitReplicaType writes the replica and its constructor.
func emitReplicaType(file *j.File, m *Message) {
	r := m.Replica
	types := func(name string) *j.Statement {
		return j.Qual(replicaPath, name).Types(j.Id(m.Name), j.Id(r.Field))
	}
	// type ServiceStateChange = replica.Change[ServiceState, ServiceStateField]
	file.Commentf("// %s is a change of one field, or of one map entry, of a member's", r.Change)
	file.Commentf("// %s.", m.Name)
	file.Type().Id(r.Change).Op("=").Add(types("Change"))
	file.Line()
	// type ServiceStateReplica struct {
	// 	*replica.Replica[ServiceState, ServiceStateField]
	// }
	file.Commentf("// %s holds the %s of every member. A node writes its own and", r.Name, m.Name)
	file.Comment("// reads all. All yields the live members, and Gone those that are dead or removed.")
	file.Comment("//")
	file.Comment("// The methods are safe for concurrent use. Those that write return an error if the state")
	file.Comment("// of this node would exceed its budget.")
	file.Type().Id(r.Name).Struct(j.Op("*").Add(types("Replica")))
	file.Line()
	// func NewServiceStateReplica() *ServiceStateReplica {
	// 	return &ServiceStateReplica{replica.New[ServiceState, ServiceStateField](&serviceStateType)}
	// }
	file.Commentf("// %s returns a new replica. hearsay.Attach attaches it to a node.", r.New)
	file.Func().Id(r.New).Params().Op("*").Id(r.Name).Block(
		j.Return(j.Op("&").Id(r.Name).Values(types("New").Call(j.Op("&").Id(r.Type)))),
	)
	file.Line()
}

// replicaMethod starts a method of the replica that returns an error.
func replicaMethod(file *j.File, m *Message, name string, params ...j.Code) *j.Statement {
	return file.Func().Params(j.Id("r").Op("*").Id(m.Replica.Name)).Id(name).Params(params...).Error()
}

// emitSet writes the setter of a field that is not a map.
func emitSet(file *j.File, m *Message, f *ReplicaField) {
	// func (r *ServiceStateReplica) SetVersion(value string) error {
	// 	return r.WriteField(ServiceStateFieldVersion, &ServiceState{Version: value})
	// }
	file.Commentf("// %s sets the field %s of this node.", f.Set, f.ProtoName)
	switch {
	case f.Shape == Repeated:
		file.Comment("// It replaces all elements.")
	case f.Type.Kind == KindMessage && f.Shape == Case:
		file.Comment("// It replaces the whole message. nil clears the oneof.")
	case f.Type.Kind == KindMessage:
		file.Comment("// It replaces the whole message. nil clears the field.")
	case f.Shape == Singular:
		file.Comment("// The zero value clears the field.")
	}
	emitOptionsDoc(file, f)
	parameter, name, value := fieldType(f.Field), f.Name, j.Id("value")
	switch {
	case f.Shape == Case:
		name, value = f.Oneof.Name, j.Op("&").Id(f.Wrapper).Values(j.Id(f.Name).Op(":").Id("value"))
	case f.isPointer():
		parameter, value = valueType(f.Type), j.Op("&").Id("value")
	case f.Shape == Optional:
		value = j.Append(j.Index().Byte().Values(), j.Id("value").Op("...")) // nil is a value too
	}
	replicaMethod(file, m, f.Set, j.Id("value").Add(parameter)).BlockFunc(func(g *j.Group) {
		if f.Shape == Case && f.Type.Kind == KindMessage {
			g.Add(failed(j.Id("value").Op("==").Nil(), j.Id("r").Dot("ClearField").Call(j.Id(f.Const))))
		}
		g.Return(j.Id("r").Dot("WriteField").Call(j.Id(f.Const), j.Op("&").Id(m.Name).Values(j.Id(name).Op(":").Add(value))))
	})
	file.Line()
	if f.Clear != "" {
		emitClear(file, m, f.Clear, "field "+f.ProtoName, f.Const)
	}
}

// emitOptionsDoc adds the effects of the schema's options to the comment of a setter.
func emitOptionsDoc(file *j.File, f *ReplicaField) {
	if f.MaxBytes > 0 {
		file.Commentf("// It returns state.ErrFieldTooLarge if the encoded value exceeds %d bytes.", f.MaxBytes)
	}
	switch f.WhenDead {
	case whenDeadHide:
		file.Comment("// Other nodes hide the field while they consider this node dead.")
	case whenDeadDrop:
		file.Commentf("// Other nodes drop the field %d s after the death of this node.", f.DropAfter)
	}
}

func emitClear(file *j.File, m *Message, name, target, constant string) {
	// func (r *ServiceStateReplica) ClearZone() error {
	// 	return r.ClearField(ServiceStateFieldZone)
	// }
	file.Commentf("// %s clears the %s of this node.", name, target)
	replicaMethod(file, m, name).Block(j.Return(j.Id("r").Dot("ClearField").Call(j.Id(constant))))
	file.Line()
}

// oneEntry is a message with one entry of a map.
func oneEntry(m *Message, f *ReplicaField, value *j.Statement) *j.Statement {
	return j.Op("&").Id(m.Name).Values(j.Id(f.Name).Op(":").Add(fieldType(f.Field)).Values(j.Id("key").Op(":").Add(value)))
}

func emitSetEntry(file *j.File, m *Message, f *ReplicaField) {
	// func (r *ServiceStateReplica) SetLabelsEntry(key string, value string) error {
	// 	return r.WriteEntries(ServiceStateFieldLabels, &ServiceState{Labels: map[string]string{key: value}})
	// }
	file.Commentf("// %s sets one entry of the map %s of this node.", f.SetEntry, f.ProtoName)
	emitOptionsDoc(file, f)
	replicaMethod(file, m, f.SetEntry, j.Id("key").Add(valueType(f.Key.Type)), j.Id("value").Add(pointerType(f.Element.Type))).Block(
		j.Return(j.Id("r").Dot("WriteEntries").Call(j.Id(f.Const), oneEntry(m, f, j.Id("value")))),
	)
	file.Line()
}

func emitRemoveEntry(file *j.File, m *Message, f *ReplicaField) {
	// func (r *ServiceStateReplica) RemoveLabelsEntry(key string) error {
	// 	return r.RemoveEntries(ServiceStateFieldLabels, &ServiceState{Labels: map[string]string{key: ""}})
	// }
	file.Commentf("// %s removes one entry of the map %s of this node.", f.RemoveEntry, f.ProtoName)
	replicaMethod(file, m, f.RemoveEntry, j.Id("key").Add(valueType(f.Key.Type))).Block(
		j.Return(j.Id("r").Dot("RemoveEntries").Call(j.Id(f.Const), oneEntry(m, f, zeroValue(f.Element.Type)))),
	)
	file.Line()
}

// emitReplicaVar writes the variable that describes the message to package replica.
func emitReplicaVar(file *j.File, m *Message) {
	// var serviceStateType = replica.Type[ServiceState]{
	// 	Name: "app.v1.ServiceState",
	// 	Fields: []replica.Field{
	// 		{Name: "version", Number: 1, Slot: 1},
	// 	},
	// 	Clone: (*ServiceState).Clone,
	// 	…
	// }
	r := m.Replica
	method := func(name string) *j.Statement { return j.Parens(j.Op("*").Id(m.Name)).Dot(name) }
	file.Commentf("// %s describes %s to package replica.", r.Type, m.Name)
	file.Var().Id(r.Type).Op("=").Qual(replicaPath, "Type").Types(j.Id(m.Name)).Values(
		j.Line().Id("Name").Op(":").Lit(m.FullName),
		j.Line().Id("Fields").Op(":").Index().Qual(replicaPath, "Field").ValuesFunc(func(g *j.Group) {
			for _, f := range r.Fields {
				g.Add(j.Line().Add(replicaField(f)))
			}
			g.Line()
		}),
		j.Line().Id("Clone").Op(":").Add(method("Clone")),
		j.Line().Id("Apply").Op(":").Add(method("applyState")),
		j.Line().Id("Append").Op(":").Add(method("appendState")),
		j.Line().Id("Entries").Op(":").Add(method("stateEntries")),
		j.Line(),
	)
	file.Line()
}

func replicaField(f *ReplicaField) *j.Statement {
	return j.ValuesFunc(func(g *j.Group) {
		g.Id("Name").Op(":").Lit(f.ProtoName)
		g.Id("Number").Op(":").Lit(f.Number)
		g.Id("Slot").Op(":").Lit(f.Slot)
		if f.Shape == Map {
			g.Id("KeyTag").Op(":").Add(hex(f.Key.Tag.Bytes[0]))
			if f.MaxItems > 0 {
				g.Id("MaxItems").Op(":").Lit(f.MaxItems)
			}
		}
		if f.Priority > 0 {
			g.Id("Priority").Op(":").Qual(statePath, [...]string{1: "PriorityHigh", 2: "PriorityLow"}[f.Priority])
		}
		if f.MaxBytes > 0 {
			g.Id("MaxBytes").Op(":").Lit(f.MaxBytes)
		}
		if f.WhenDead > 0 {
			g.Id("WhenDead").Op(":").Qual(replicaPath, [...]string{1: "Hide", 2: "Drop"}[f.WhenDead])
		}
		if f.DropAfter > 0 {
			g.Id("DropAfter").Op(":").Lit(f.DropAfter)
		}
	})
}

// emitApplyState writes the method that applies a change to a message.
func emitApplyState(file *j.File, m *Message) {
	// func (m *ServiceState) applyState(c *state.Change) error {
	// 	switch ServiceStateField(c.Field) {
	// 	case ServiceStateFieldVersion:
	// 		m.Version = ""
	// 	…
	// 	default:
	// 		return nil
	// 	}
	// 	if c.Deleted {
	// 		return nil
	// 	}
	// 	budget := wire.TightLimits(len(c.Value)).Budget(len(c.Value))
	// 	return m.MergeWithin(c.Value, &budget)
	// }
	file.Comment("// applyState applies a change of one field, or of one map entry, to m.")
	method(file, m, "applyState").Params(j.Id("c").Op("*").Qual(statePath, "Change")).Error().Block(
		j.Switch(j.Id(m.Replica.Field).Call(j.Id("c").Dot("Field"))).BlockFunc(func(g *j.Group) {
			for _, f := range m.Replica.Fields {
				if f.Slot == f.Number {
					g.Case(j.Id(f.Const)).BlockFunc(func(g *j.Group) { clearSlot(g, m, f) })
				}
			}
			g.Default().Block(j.Return(j.Nil()))
		}),
		j.If(j.Id("c").Dot("Deleted")).Block(j.Return(j.Nil())),
		j.Id("budget").Op(":=").Add(wireFunc("TightLimits")).Call(j.Len(j.Id("c").Dot("Value"))).Dot("Budget").Call(j.Len(j.Id("c").Dot("Value"))),
		j.Return(j.Id("m").Dot("MergeWithin").Call(j.Id("c").Dot("Value"), j.Op("&").Id("budget"))),
	)
	file.Line()
}

// clearSlot clears the field that a change replaces. In a map it removes only a deleted
// entry.
func clearSlot(g *j.Group, m *Message, f *ReplicaField) {
	switch f.Shape {
	case Map:
		// if c.Deleted {
		// 	var o ServiceState
		// 	if err := o.Unmarshal(replica.AppendKey(nil, 2, 0x0a, c.Key)); err != nil {
		// 		return err
		// 	}
		// 	for key := range o.Labels {
		// 		delete(m.Labels, key)
		// 	}
		// }
		g.If(j.Id("c").Dot("Deleted")).Block(
			j.Var().Id("o").Id(m.Name),
			j.If(
				j.Id("err").Op(":=").Id("o").Dot("Unmarshal").Call(j.Qual(replicaPath, "AppendKey").Call(
					j.Nil(), j.Lit(f.Number), hex(f.Key.Tag.Bytes[0]), j.Id("c").Dot("Key"))),
				j.Id("err").Op("!=").Nil(),
			).Block(j.Return(j.Id("err"))),
			j.For(j.Id("key").Op(":=").Range().Id("o").Dot(f.Name)).Block(
				j.Delete(sel(f.Name), j.Id("key")),
			),
		)
	default:
		g.Add(emptyField(f.Field))
	}
}

// emitAppendState writes the method that encodes one field.
func emitAppendState(file *j.File, m *Message) {
	// func (m *ServiceState) appendState(b []byte, number uint32) []byte {
	// 	switch ServiceStateField(number) {
	// 	case ServiceStateFieldVersion:
	// 		…
	// 	}
	// 	return b
	// }
	file.Comment("// appendState appends one encoded field to b. It appends nothing for a map.")
	method(file, m, "appendState").Params(j.Id("b").Index().Byte(), j.Id("number").Uint32()).Index().Byte().Block(
		j.Switch(j.Id(m.Replica.Field).Call(j.Id("number"))).BlockFunc(func(g *j.Group) {
			for _, f := range m.Replica.Fields {
				if f.Shape != Map {
					g.Case(j.Id(f.Const)).BlockFunc(func(g *j.Group) { appendField(g, f.Field) })
				}
			}
		}),
		j.Return(j.Id("b")),
	)
	file.Line()
}

// emitStateEntries writes the method that encodes the entries of a map separately.
func emitStateEntries(file *j.File, m *Message) {
	// func (m *ServiceState) stateEntries(number uint32, yield func(entry []byte)) {
	// 	switch ServiceStateField(number) {
	// 	case ServiceStateFieldLabels:
	// 		…
	// 	}
	// }
	file.Comment("// stateEntries calls yield with each encoded entry of a map.")
	method(file, m, "stateEntries").Params(j.Id("number").Uint32(), j.Id("yield").Func().Params(j.Id("entry").Index().Byte())).Block(
		j.Switch(j.Id(m.Replica.Field).Call(j.Id("number"))).BlockFunc(func(g *j.Group) {
			for _, f := range m.Replica.Fields {
				if f.Shape == Map {
					g.Case(j.Id(f.Const)).BlockFunc(func(g *j.Group) {
						forEntries(g, f.Field, func(g *j.Group) {
							g.Var().Id("b").Index().Byte()
							appendEntry(g, f.Field)
							g.Id("yield").Call(j.Id("b"))
						})
					})
				}
			}
		}),
	)
	file.Line()
}

func emitReplicaTest(file *j.File, m *Message) {
	// func TestServiceStateReplica(t *testing.T) {
	// 	replicatest.Test(t, func() *replica.Replica[…] { return appv1.NewServiceStateReplica().Replica })
	// }
	types := []j.Code{j.Qual(m.Package.Path, m.Name), j.Qual(m.Package.Path, m.Replica.Field)}
	file.Func().Id(fmt.Sprintf("Test%s", m.Replica.Name)).Params(j.Id("t").Op("*").Qual("testing", "T")).Block(
		j.Qual(replicatestPath, "Test").Call(j.Id("t"), j.Func().Params().Op("*").Qual(replicaPath, "Replica").Types(types...).Block(
			j.Return(j.Qual(m.Package.Path, m.Replica.New).Call().Dot("Replica")),
		)),
	)
}
