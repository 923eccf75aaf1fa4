package settings

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// keyHookSettings are the agent's settings for the programs that follow keys.
func keyHookSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Records("agent.on_key", &a.Hooks.OnKey,
			config.RecordForm[KeyHook]{Fields: keyHookFields, Short: splitKeyHook, Check: checkKeyHook},
			"Key handlers: programs to run when keys of `kv` change. Short form: `KEY=PROGRAM`, where a key that ends with `/` or `*` is a prefix. Flag: `-on-key`."),
	}
}

func keyHookFields(h *KeyHook) []config.Setting {
	return []config.Setting{
		config.Text("key", 1, 256, &h.Key, "The key to follow.").WithDefault("none"),
		config.Text("prefix", 1, 256, &h.Prefix, "Follow all keys that begin with this text. An alternative to `key`.").WithDefault("all keys"),
		config.Program("program", &h.Program, "The program and its arguments, executed without a shell.").Required(),
		config.Choice("input", []string{"json", "value"}, &h.Input, "Format of the program's standard input. `value` requires `key`.").WithValue("json"),
		config.Duration("timeout", 100*time.Millisecond, time.Hour, time.Minute, &h.Timeout, "Time after which the program is stopped and the run counts as failed."),
	}
}

func splitKeyHook(entry string) (map[string]string, error) {
	key, program, ok := splitNamed(entry)
	switch prefix, hasStar := strings.CutSuffix(key, "*"); {
	case !ok:
		return nil, fmt.Errorf("%q lacks a key or a program: write it like motd=./update, or flags/=./update for a prefix", withoutArguments(entry))
	case strings.Contains(prefix, "*"):
		return nil, fmt.Errorf("%q has a * before its end: give a prefix, such as flags/", withoutArguments(key))
	case prefix == "":
		return map[string]string{"program": program}, nil
	case hasStar || strings.HasSuffix(key, "/"):
		return map[string]string{"prefix": prefix, "program": program}, nil
	}
	return map[string]string{"key": key, "program": program}, nil
}

func checkKeyHook(h *KeyHook, _ []KeyHook) error {
	switch {
	case h.Key != "" && h.Prefix != "":
		return errors.New("give either key or prefix")
	case strings.HasSuffix(h.Key+h.Prefix, "*"):
		return fmt.Errorf("only the short form takes a *: write prefix: %q", strings.TrimRight(h.Key+h.Prefix, "*"))
	case strings.HasSuffix(h.Key, "/"):
		return fmt.Errorf("key does not follow the keys below it: write prefix: %q", h.Key)
	case h.Key == "" && h.Input == "value":
		return errors.New("the input value is that of one key: give key, or the input json")
	}
	return nil
}
