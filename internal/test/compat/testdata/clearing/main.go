// Command clearing is a program that clears fields by their flags alone. It prints what it would send.
package main

import (
	"fmt"
	"log"

	appv1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/42c61fe9/user/gen/app/v1"
)

func main() {
	job := &appv1.Job{
		MaybeNumber: 7, HasMaybeNumber: true,
		MaybeText: "secret", HasMaybeText: true,
		Done: "secret", ResultKind: appv1.JobResultDone,
	}
	job.HasMaybeText = false
	job.ResultKind = appv1.JobResultNone
	fmt.Printf("%x %d %v\n", job.Clone().AppendTo(nil), job.Size(), job.Equal(&appv1.Job{MaybeNumber: 7, HasMaybeNumber: true}))

	load := appv1.NewLoadReplica()
	check(load.SetLimit(8))
	check(load.SetText("secret"))
	check(load.Update(func(m *appv1.Load) { m.HasLimit, m.ChoiceKind = false, appv1.LoadChoiceNone }))
	fmt.Printf("%q\n", load.Own().AppendTo(nil))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
