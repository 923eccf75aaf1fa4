package admin

import (
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestErrorsNameNoGoPackageOrField(t *testing.T) {
	goName := regexp.MustCompile(`("|: )(hearsay|membership|clusterstate|state|replica|discovery): |Config\.|Address and Prefix`)
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		for _, test := range []struct{ path, body string }{
			{"/v1/services", `{"services":{"http":"no port"}}`},
			{"/v1/services", `{"services":{"` + strings.Repeat("s", 300) + `":"80"}}`},
			{"/v1/forget", `{"id":"a"}`},
			{"/v1/release", `{"id":"b"}`},
			{"/v1/quarantine", `{"for":"1m"}`},
			{"/v1/log-level", `{"level":"debug"}`},
			{"/v1/kv", `{"writes":[{"set":"` + strings.Repeat("k", 300) + `","value":"v"}]}`},
			{"/v1/kv", `{"writes":[{"set":"k","value":"v"}],"wait":2}`},
		} {
			body := string(bodyOf(t, sendBody(t, k.handler, test.path, test.body)))
			if !strings.Contains(body, `"error"`) || goName.MatchString(body) {
				t.Errorf("%s: want an error without Go names, got %s", test.path, body)
			}
		}
	})
}
