package sharded

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
)

func TestDeclaredMapIsTheMapOfItsName(t *testing.T) {
	c, links := deployMap(t, 3, inMemory), Declare[word]("links")
	for i, name := range []string{"", "", links.Name()} {
		_, err := links.Start(c.hosts[i], c.configFor(c.hosts[i], name, 2), nil, appendWord)
		c.check(err)
	}
	plain, err := StartMap[word](c.client, c.configFor(c.client, "links", 2), nil, appendWord)
	c.check(err)
	var got *word
	isDone := false
	c.client.Go(func() {
		got, err = appendWord.Call(c.ctx, plain, "key", &word{Value: "a"})
		isDone = true
	})
	c.check(c.Until(func() bool { return isDone }, time.Minute))
	if err != nil || got.Value != "a" {
		t.Errorf("the update returns %v, %v", got, err)
	}

	_, err = links.Start(c.client, c.configFor(c.client, "", 2), nil)
	if !errors.Is(err, placement.ErrOpen) || strings.Contains(err.Error(), "Placement.Name") {
		t.Errorf("a second start returns %v", err)
	}
}

func TestDeclarationRefusesWrongNames(t *testing.T) {
	for want, d := range map[string]Declaration[word]{
		`declared as "links", but Config.Placement.Name is "other"`: Declare[word]("links"),
		`invalid map name "../links"`:                               Declare[word]("../links"),
		"the Declaration is empty":                                  {},
	} {
		_, err := d.Start(nil, Config{Placement: placement.Config{Name: "other"}}, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
