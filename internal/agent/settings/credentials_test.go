package settings

import (
	"strings"
	"testing"
)

func TestErrorsOmitThePasswordOfAURL(t *testing.T) {
	for _, flag := range []string{
		"checks=pg://u:SECRET@h", "checks=pg://u:SECRET@h?a=b", "checks=a=tcp://u:SECRET@h:1", "checks=a=http://u:SECRET@h:x",
		"checks={name: a, http: 'pg://h?password=SECRET'}", "handlers=pg://u:SECRET@h", "handlers=pg://u:SECRET@h?a=b",
	} {
		if _, err := parseAgent(t, nil, nil, []string{"agent." + flag}); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}
