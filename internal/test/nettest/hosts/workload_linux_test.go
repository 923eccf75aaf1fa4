package hosts

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// workload is how Kubernetes or systemd runs an agent, according to a file in deploy/.
type workload struct {
	replicas      int
	argv, environ []string
	// files are put into /etc/hearsay, beside the key.
	files map[string]string
	// lasting and temporary are the folders that the agent can write to. A restart empties the latter.
	lasting, temporary []string
	user               int
	// restrictions are flags of setpriv.
	restrictions           []string
	isReadOnly, isProcess1 bool
	memory                 int64
	// volume is the size of the lasting folders, or 0.
	volume int64
	// preStop runs before SIGTERM, and SIGKILL follows after grace.
	preStop []string
	grace   time.Duration
	// hasService: the service "web" runs beside the agent. A restart also stops that after serviceLinger, unless this is 0.
	hasService    bool
	serviceLinger time.Duration
	hasDNS        bool
}

// manifest has the fields of a StatefulSet or a Deployment that decide how its pods run.
type manifest struct {
	Spec struct {
		Replicas int
		Template struct {
			Spec struct {
				TerminationGracePeriodSeconds int
				SecurityContext               struct{ RunAsUser int }
				Containers                    []containerSpec
			}
		}
		VolumeClaimTemplates []struct {
			Metadata struct{ Name string }
			Spec     struct {
				Resources struct{ Requests struct{ Storage string } }
			}
		}
	}
}

type containerSpec struct {
	Name      string
	Args      []string
	Env       []struct{ Name, Value string }
	Lifecycle struct {
		PreStop struct {
			Exec  struct{ Command []string }
			Sleep struct{ Seconds int }
		}
	}
	Resources       struct{ Limits struct{ Memory string } }
	SecurityContext struct {
		AllowPrivilegeEscalation, ReadOnlyRootFilesystem bool
		Capabilities                                     struct{ Drop []string }
	}
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
}

func readManifest(t *testing.T, file string) (m manifest) {
	t.Helper()
	var fields map[string]any
	if err := yaml.Unmarshal([]byte(documented(t, "deploy/"+file, `(?s)(apiVersion: apps/v1.*)`)), &fields); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(fields) // package json ignores the case of names
	if err := errors.Join(err, json.Unmarshal(text, &m)); err != nil {
		t.Fatal(err)
	}
	return m
}

func workloadOfManifest(t *testing.T, file string) workload {
	t.Helper()
	spec := readManifest(t, file).Spec
	pod := spec.Template.Spec
	w := workload{
		replicas: spec.Replicas, user: pod.SecurityContext.RunAsUser, isProcess1: true,
		grace: time.Duration(pod.TerminationGracePeriodSeconds) * time.Second,
	}
	var claims []string
	for _, claim := range spec.VolumeClaimTemplates {
		claims, w.volume = append(claims, claim.Metadata.Name), parseSize(t, claim.Spec.Resources.Requests.Storage+"B")
	}
	for _, c := range pod.Containers {
		if c.Name != "hearsay" {
			w.hasService, w.serviceLinger = true, max(time.Duration(c.Lifecycle.PreStop.Sleep.Seconds)*time.Second, 1)
			continue
		}
		w.argv = append([]string{documented(t, "deploy/Dockerfile", `ENTRYPOINT \["(.*)"\]`)}, c.Args...)
		w.preStop, w.hasDNS = c.Lifecycle.PreStop.Exec.Command, slices.Contains(c.Args, "-dns")
		w.memory, w.isReadOnly = parseSize(t, c.Resources.Limits.Memory+"B"), c.SecurityContext.ReadOnlyRootFilesystem
		w.restrict(!c.SecurityContext.AllowPrivilegeEscalation, slices.Contains(c.SecurityContext.Capabilities.Drop, "ALL"))
		for _, variable := range c.Env {
			w.environ = append(w.environ, variable.Name+"="+variable.Value)
		}
		for _, mount := range c.VolumeMounts {
			if slices.Contains(claims, mount.Name) {
				w.lasting = append(w.lasting, mount.MountPath)
			} else if !mount.ReadOnly {
				w.temporary = append(w.temporary, mount.MountPath)
			}
		}
	}
	return w
}

// workloadOfUnit has all files of deploy/config, and the seeds of the manual.
func workloadOfUnit(t *testing.T) workload {
	t.Helper()
	setting := func(name string) string { return documented(t, "deploy/hearsay.service", `\n`+name+`=(.*)`) }
	w := workload{
		replicas: 3, user: 1000, hasService: true, hasDNS: true, grace: 90 * time.Second,
		argv: strings.Fields(setting("ExecStart")), preStop: strings.Fields(documented(t, "deploy/hearsay.service", `\nExecStop=(.*)|$`)),
		lasting: []string{"/var/lib/" + setting("StateDirectory")}, temporary: []string{"/run/" + setting("RuntimeDirectory"), "/tmp"},
		isReadOnly: setting("ProtectSystem") == "strict", memory: parseSize(t, setting("MemoryMax")+"iB"),
		files: map[string]string{"seeds.yaml": documented(t, "docs/operate/systemd.md", `echo '(seeds: .*)'`)},
	}
	w.restrict(setting("NoNewPrivileges") == "yes", setting("CapabilityBoundingSet") == "")
	for _, name := range []string{"node.yaml", "voter.yaml", "web.yaml"} {
		w.files[name] = documented(t, "deploy/config/"+name, `(?s)(.*)`)
	}
	return w
}

func (w *workload) restrict(gainsNoPrivileges, hasNoCapabilities bool) {
	if gainsNoPrivileges {
		w.restrictions = append(w.restrictions, "--no-new-privs")
	}
	if hasNoCapabilities {
		w.restrictions = append(w.restrictions, "--bounding-set=-all")
	}
}

func parseSize(t *testing.T, text string) int64 {
	t.Helper()
	size, err := notation.Bytes(text)
	if err != nil {
		t.Fatal(err)
	}
	return size
}
