package settings

import "time"

// Hooks has the settings for the programs that react to changes.
type Hooks struct {
	OnEvent []Hook
	OnKey   []KeyHook
}

// KeyHook is one key handler. It has a Key or a Prefix. With neither, it follows all keys.
type KeyHook struct {
	Key, Prefix string
	Program     string
	// Input is "json" or "value".
	Input   string
	Timeout time.Duration
}

// Hook is one event handler.
type Hook struct {
	Program string
	// Changes has the kinds of change that start the program, or is empty for all.
	Changes []string
	// Members has the conditions that select the members, such as "role=web".
	Members []string
	// Input is "json" or "lines".
	Input   string
	Timeout time.Duration
}

// ChangeKinds returns the kinds of package changes.
func ChangeKinds() []string {
	return []string{"joined", "left", "died", "restarted", "labels", "roles", "services", "health", "version", "addresses", "status"}
}
