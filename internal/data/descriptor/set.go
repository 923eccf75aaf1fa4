package descriptor

// Set has the declarations of all files, including nested ones. A faulty set can repeat a name or refer to a missing type.
type Set struct {
	Messages []Message
	Enums    []Enum
}

// Message is the declaration of a message.
type Message struct {
	// Name is the full name, without a leading dot.
	Name string
	// Fields is in the order of the declarations. The extensions that the set declares follow, with their full names.
	Fields []Field
	// IsMapEntry marks the message that the compiler declares for the key and value of a map.
	IsMapEntry bool
}

// Field is the declaration of a field.
type Field struct {
	Name string
	// JSONName is empty if the compiler has omitted the default.
	JSONName string
	Number   uint32
	// Kind is a value of FieldDescriptorProto.Type. It is not checked. A message with the delimited encoding is a group.
	Kind uint8
	// TypeName is the full name of the field's message or enum, without a leading dot. It is empty for other kinds.
	TypeName string
	// Oneof is the index of the field's oneof plus 1, or 0 if the field is in none.
	Oneof uint64
	// IsRepeated is true for a list or a map.
	IsRepeated bool
	// HasPresence is true if a field with the zero value differs from an absent field.
	HasPresence bool
	// IsExpanded is true if a list of numbers is written with a tag for each element, instead of packed.
	IsExpanded bool
	// IsRequired is true if a message without the field is invalid.
	IsRequired bool
	// SkipsUTF8 is true if a string can have any bytes.
	SkipsUTF8 bool
	Options   Options
}

// Options has hearsay's options of a field, which annotations.proto documents. An option that is not set is zero.
type Options struct {
	MaxItems int
	MaxBytes int
	Merge    uint64
	By       string
	Expires  string
}

// Enum is the declaration of an enum.
type Enum struct {
	// Name is the full name, without a leading dot.
	Name string
	// Values is in the order of the declarations. Aliases have the same number.
	Values []EnumValue
}

// EnumValue is a named value of an enum.
type EnumValue struct {
	Name   string
	Number int32
}
