package compat

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

// TestRecordRelease writes the folder of a new release with the present code.
func TestRecordRelease(t *testing.T) {
	testenv.Long(t)
	r := release(os.Getenv(recordVariable))
	if r == "" {
		testenv.NotApplicable(t, ".ci/compat record records a release")
	}
	if err := os.Mkdir(r.path(), 0o777); err != nil {
		t.Fatalf("%v: to record a release again, remove its folder", err)
	}
	r.recordFiles(t)
	r.recordUser(t)
	testenv.Virtual(t, func(t *testing.T) { r.recordState(t) })
	testenv.Virtual(t, func(t *testing.T) { r.recordMessages(t) })
	testenv.Virtual(t, func(t *testing.T) { r.recordStreams(t) })
	testenv.Virtual(t, func(t *testing.T) { r.recordMap(t) })
	testenv.Virtual(t, func(t *testing.T) { r.recordQuarantines(t) })
	testenv.Virtual(t, func(t *testing.T) { r.recordRevocations(t, "quic") })
	testenv.Virtual(t, func(t *testing.T) { r.recordRevocations(t, "tcp") })
	testenv.Virtual(t, func(t *testing.T) { r.recordLockRelease(t) })
	must(t, os.WriteFile(r.path(formatsFile), readFile(t, formatsOfToday), 0o666))
}

// recordFiles lets the command create keys, certificates and a revocation list. Users write the configuration, so it
// is that of the previous release. Package config checks all settings.
func (r release) recordFiles(t *testing.T) {
	must(t, os.Mkdir(r.path(filesFolder), 0o777))
	for _, network := range networks {
		must(t, os.WriteFile(r.path(filesFolder, network+".yaml"), readFile(t, previous.path(filesFolder, network+".yaml")), 0o666))
	}
	keys, certs := r.path(filesFolder, "keys"), r.path(filesFolder, "certs")
	for _, args := range [][]string{
		{"keygen", "-file", keys},
		{"keygen", "add", "-file", keys},
		{"cert", "ca", "-cluster", clusterName, "-dir", certs},
		{"cert", "node", "-cluster", clusterName, "-dir", certs, "-id", "n1"},
		{"cert", "node", "-cluster", clusterName, "-dir", certs, "-id", revokedID},
		{"cert", "revoke", "-cluster", clusterName, "-dir", certs, "-id", revokedID},
	} {
		run(t, "go", append([]string{"run", "../../../cmd/hearsay"}, args...)...)
	}
	must(t, os.Remove(r.path(filesFolder, revocationList+".lock")))
}

// recordState lets n1 write the state file that filesFolder describes.
func (r release) recordState(t *testing.T) {
	h := newHost(t, r, "udp")
	h.start("n2")
	seed := "seeds=" + addresses["n2"]
	crashing := h.start("n3", seed)
	for start := 1; start <= 3; start++ {
		node := h.start("n1", seed)
		must(t, node.WaitMembers(testenv.Context(t), 3, nil))
		if start == 3 {
			must(t, crashing.Close())
			time.Sleep(testenv.Hung)
		}
		must(t, node.Leave(testenv.Context(t)))
	}
	must(t, os.WriteFile(r.path(filesFolder, "n1.state"), readFile(t, h.stateFile()), 0o666))
}

// recordUser copies the program in testdata/user, and generates its code. Its tests record the
// state that it publishes.
func (r release) recordUser(t *testing.T) {
	const template = "testdata/" + userFolder
	must(t, fs.WalkDir(os.DirFS(template), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Mkdir(r.path(userFolder, name), 0o777)
		}
		content := bytes.ReplaceAll(readFile(t, filepath.Join(template, name)), []byte(template), []byte(r.path(userFolder)))
		return os.WriteFile(r.path(userFolder, name), content, 0o666)
	}))
	r.generate(t, r.path(userFolder, "gen"))
	run(t, "go", "test", "-vet=off", r.userTests())
}

// recordMessages writes a datagram for each field of an envelope, and each of encodedMessages.
func (r release) recordMessages(t *testing.T) {
	var all messages
	plain, sealed := r.openUDP(t, "b")
	for _, field := range samples.FieldsOf(wiretest.Descriptor[hearsayv1.Envelope](t)) {
		e := new(hearsayv1.Envelope)
		samples.Fill(t, e, field)
		e.Sender = wire.Key("b")
		all.Envelopes = append(all.Envelopes, recordedEnvelope{string(field.Name()), json.RawMessage(samples.JSON(t, e)), plain.capture(e), sealed.capture(e)})
	}
	all.Encoded = samples.Record(t, encodedMessages)
	writeJSON(t, r.path(messagesFile), all)
}
