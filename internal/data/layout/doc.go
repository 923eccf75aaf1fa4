// Package layout lets a reader notice that a message was encoded with other field types than its own schema has. Protobuf's
// encoding does not show that: an int32 reads as another sint32, and a message as a string.
//
// A layout lists the fields that one encoded message uses, in the order of their first use:
//
//	layout  field...
//	field   number as a varint, kind in one byte; for a message then its layout and a zero byte
//
// A group counts as two fields: see groupFields.
//
// Names are not part of it, and a field that only one side knows is no conflict. So it takes about two bytes for each field, and
// a reader needs nothing else from the writer.
package layout
