package main

import (
	"os"
	"os/exec"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/system/crl"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestRemedyForTheAlgorithmOfAList(t *testing.T) {
	testenv.Long(t)
	_, err := exec.LookPath("openssl")
	if err != nil {
		testenv.Unavailable(t, "openssl is not installed")
	}
	t.Chdir(t.TempDir())
	shell := func(script string) {
		if err := process.StartIn(t, "openssl", exec.Command("sh", "-ec", script)).Wait(); err != nil {
			t.Fatal(err)
		}
	}
	shell(`touch index; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.pem
		printf '[ca]\ndefault_ca=own\n[own]\ndatabase=index\ncertificate=ca.pem\nprivate_key=ca.key\ndefault_crl_days=30\n' >ca.cnf`)
	const digest, salt, pss = "-md sha256", "-sigopt rsa_pss_saltlen:digest", " -sigopt rsa_padding_mode:pss "
	requireAll(t, crl.AlgorithmRemedy, digest, salt)
	for options, isSupported := range map[string]bool{
		"-md sha224": false, "-md sha3-256": false, "-md md5": false, digest + pss + "-sigopt rsa_pss_saltlen:max": false,
		digest: true, digest + pss + salt: true,
	} {
		shell("openssl ca -config ca.cnf -gencrl -out ca.crl " + options)
		content, _ := os.ReadFile("ca.crl") // Parse fails without it
		lists, err := crl.Parse(content)
		if err != nil || lists[0].HasSupportedAlgorithm() != isSupported {
			t.Errorf("%s: %v; want supported: %v", options, err, isSupported)
		}
	}
}
