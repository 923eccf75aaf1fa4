package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestPublishSaysThatItIgnoresAPipe(t *testing.T) {
	pipe, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	_, _ = writer.WriteString("v1") // read below
	writer.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	for input, wantNote := range map[*os.File]bool{pipe: true, null: false} {
		var c cobra.Command
		var stderr strings.Builder
		c.SetIn(input)
		c.SetErr(&stderr)
		payload, err := readPayload(&c, nil)
		if payload != nil || err != nil || strings.Contains(stderr.String(), `put "-" after the topic`) != wantNote {
			t.Errorf("%s: payload %q, error %v, note %q", input.Name(), payload, err, stderr.String())
		}
	}
	if rest, _ := io.ReadAll(pipe); string(rest) != "v1" {
		t.Errorf("the next command reads %q", rest)
	}
}
