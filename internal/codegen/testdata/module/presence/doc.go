// Package presence tests optional fields and oneofs as programs use them: by assigning to generated structs.
package presence
