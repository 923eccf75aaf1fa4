package deploytest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var isIsolated = flag.Bool("isolated", false, "set by the test itself, once it has a network namespace of its own")

// rerunIsolated runs a test again in a network namespace that has only loopback. All ports are free there, and kubectl
// cannot reach a real cluster. A PID namespace ends the servers even if the test is killed.
func rerunIsolated(t *testing.T) {
	for _, program := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "unshare", "ip"} {
		_, err := exec.LookPath(program)
		if err != nil {
			testenv.Unavailable(t, "the command %s is not installed: run .ci/step deploy-check", program)
		}
	}
	unshare := []string{"--net", "--pid", "--kill-child"}
	if os.Getuid() != 0 {
		unshare = append(unshare, "--map-root-user")
	}
	output, err := exec.Command("unshare", append(unshare, "true")...).CombinedOutput()
	if err != nil {
		testenv.Unavailable(t, `cannot create a network namespace: %s: run sudo env "PATH=$PATH" .ci/step deploy-check`, output)
	}
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	unshare = append(unshare, "sh", "-c", `ip link set lo up && exec "$@"`, "sh",
		os.Args[0], "-isolated", "-test.v", "-test.timeout=15m", "-test.run=^"+t.Name()+"$/"+subtests)
	output, err = exec.Command("unshare", unshare...).CombinedOutput()
	t.Logf("%s", output)
	must(t, err)
}

// controlPlane is etcd, an API server and a controller manager. It has no scheduler and no nodes.
type controlPlane struct{ dir string }

func startControlPlane(t *testing.T) controlPlane {
	c := controlPlane{t.TempDir()}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	c.write(t, "accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	c.write(t, "tokens", "test,admin,admin,system:masters\n")
	kubeconfig := "--kubeconfig=" + c.kubeconfig(t, "default")

	c.start(t, "etcd", "--data-dir=etcd", "--unsafe-no-fsync").Await(t, "ready to serve client requests")
	c.start(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=.", "--token-auth-file=tokens",
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
		"--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key",
		"--service-account-issuer=https://localhost", "--service-cluster-ip-range=10.96.0.0/24").Await(t, "Serving securely")
	c.start(t, "kubectl", kubeconfig, "proxy", "--port=8001").Await(t, "Starting to serve")
	poll(t, "the API server", func() bool { return request(http.MethodGet, "/readyz", "", nil) == nil })
	c.start(t, "kube-controller-manager", kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,deployment,replicaset,garbagecollector,serviceaccount,disruption")
	return c
}

func (c controlPlane) start(t *testing.T, program string, args ...string) *process.Process {
	cmd := exec.Command(program, args...)
	cmd.Dir = c.dir
	cmd.Env = []string{"HOME=" + c.dir}
	return process.StartIn(t, program, cmd)
}

func (c controlPlane) write(t *testing.T, name, content string) (path string) {
	path = filepath.Join(c.dir, name)
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// kubeconfig returns the path of a file with which kubectl works in a namespace.
func (c controlPlane) kubeconfig(t *testing.T, namespace string) string {
	return c.write(t, namespace+".kubeconfig", `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: `+namespace+`}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: apiserver.crt}}]
users: [{name: test, user: {token: test}}]
`)
}

// request calls the API server through "kubectl proxy", and decodes the response into result, unless that is nil.
func request(method, path, body string, result any) error {
	r, err := http.NewRequest(method, "http://127.0.0.1:8001"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s", method, path, content)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(content, result)
}

// poll is testenv.Eventually at a pace that leaves the CPU to the control plane.
func poll(t *testing.T, what string, holds func() bool) {
	t.Helper()
	testenv.Eventually(t, what, func() bool {
		time.Sleep(300 * time.Millisecond)
		return holds()
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
