package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitService writes the comment of a service, and a variable for each of its methods.
func emitService(file *j.File, s *Service) {
	if len(s.Doc) > 0 {
		file.Add(doc(s.Name, s.Doc))
	}
	message := func(m *Message) *j.Statement {
		nameImport(file, m.Package)
		return j.Qual(m.Package.Path, m.Name)
	}
	for _, m := range s.Methods {
		// var CacheDrop = hearsay.NewMethod[Key, Dropped]("app.v1.Cache/Drop")
		value := j.Qual(hearsayPath, "NewMethod").Types(message(m.Request), message(m.Response)).Call(j.Lit(m.FullName))
		file.Add(doc(m.Name, m.Doc).Var().Id(m.Name).Op("=").Add(value))
		file.Line()
	}
}
