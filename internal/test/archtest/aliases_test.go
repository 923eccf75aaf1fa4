package archtest

import (
	"strings"
	"testing"
)

func TestAliasCommentsMatchTheType(t *testing.T) {
	sources := map[string]string{
		"internal/deep/deep.go": `package deep
type T struct {
	A, B   int
	hidden int
	Of     other.Time
	Kind   Kind
}
func (t *T) Get(id string) (T, bool) { return *t, true }
type Kind int
const (
	Small Kind = iota
	Big
	Limit = 3
)`,
		"middle/middle.go": `package middle
import "` + ModulePath + `/internal/deep"
type (
	// T is.
	//
	//	type T struct { A, B int; Of other.Time; Kind Kind }
	T = deep.T
)
// Kind is.
type Kind = deep.Kind
const (
	Small Kind = deep.Small
	Big   Kind = deep.Big
)`,
	}
	for _, test := range []struct{ name, declaration, want string }{
		{"complete", "//\ttype T struct {\n//\t\tA int // is\n//\t\tB int\n//\t\tOf other.Time\n//\t\tKind Kind\n//\t}\n//\tfunc (t *T) Get(id string) (T, bool)\ntype T = middle.T", ""},
		{"no comment", "type T = middle.T", "x.go:4: T: list these fields in the comment, in this order: A int; B int; Of other.Time; Kind Kind"},
		{"another order", "//\ttype T struct { B, A int; Of other.Time; Kind Kind }\ntype T = middle.T", "in this order"},
		{"another type", "//\ttype T struct { A, B uint; Of other.Time; Kind Kind }\ntype T = middle.T", "in this order"},
		{"another method", "//\ttype T struct { A, B int; Of other.Time; Kind Kind }\n//\tfunc (t *T) Get() T\ntype T = middle.T", "a method that does not exist: Get() T"},
		{"invalid code", "//\tA int\ntype T = middle.T", "the code in the comment has an error"},
		{"all constants", "type Kind = middle.Kind\nconst (\n\tSmall Kind = middle.Small\n\tBig Kind = middle.Big\n)", ""},
		{"a missing constant", "type Kind = middle.Kind\nconst Small Kind = middle.Small", "Kind: declare the constant Big"},
		{"a type of another module", "type T = other.T", ""},
		{"an unexported alias", "type t = middle.T", ""},
		{"no alias", "type T struct { A int }", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			sources["x.go"] = "package x\nimport \"" + ModulePath + "/middle\"\nimport \"example.com/other\"\n" + test.declaration
			problems := module(t, sources).Problems(Aliases)
			if test.want == "" && len(problems) > 0 || test.want != "" && (len(problems) != 1 || !strings.Contains(problems[0].String(), test.want)) {
				t.Errorf("found %q, want %q", problems, test.want)
			}
		})
	}
}
