package deploytest

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	disruption "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// The manifests have only fields that Kubernetes knows, and their names refer to each other.
func TestKubernetesManifestsAreValid(t *testing.T) {
	var service, dns core.Service
	var sidecar apps.Deployment
	var set apps.StatefulSet
	var policy networking.NetworkPolicy
	var budget disruption.PodDisruptionBudget
	kinds := map[string]any{
		"v1 Service hearsay": &service, "v1 Service hearsay-dns": &dns, "apps/v1 StatefulSet hearsay": &set, "apps/v1 Deployment web": &sidecar,
		"networking.k8s.io/v1 NetworkPolicy hearsay": &policy, "policy/v1 PodDisruptionBudget hearsay": &budget,
	}
	for manifest := range strings.SplitSeq(read(t, "kubernetes.yaml")+"---\n"+read(t, "kubernetes-sidecar.yaml"), "\n---\n") {
		var header struct {
			APIVersion, Kind string
			Metadata         struct{ Name string }
		}
		if err := yaml.Unmarshal([]byte(manifest), &header); err != nil {
			t.Fatal(err)
		}
		kind := header.APIVersion + " " + header.Kind + " " + header.Metadata.Name
		if kinds[kind] == nil {
			t.Fatalf("kind %q is unknown or appears twice", kind)
		}
		if err := yaml.UnmarshalStrict([]byte(manifest), kinds[kind]); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		delete(kinds, kind)
	}
	if len(kinds) > 0 {
		t.Fatalf("missing: %v", kinds)
	}

	pod := labels.Set(set.Spec.Template.Labels)
	for name, selector := range map[string]map[string]string{
		"Service":             service.Spec.Selector,
		"Service for DNS":     dns.Spec.Selector,
		"StatefulSet":         set.Spec.Selector.MatchLabels,
		"PodDisruptionBudget": budget.Spec.Selector.MatchLabels,
		"NetworkPolicy":       policy.Spec.PodSelector.MatchLabels,
	} {
		if len(selector) == 0 || !labels.SelectorFromSet(selector).Matches(pod) {
			t.Errorf("the selector of %s does not match the pods", name)
		}
	}
	// A service that copies the policy has ports that the agent has not.
	var admitsMembers, admitsClients bool
	for _, rule := range policy.Spec.Ingress {
		from := rule.From[0]
		if len(rule.Ports) == 0 {
			admitsMembers = from.NamespaceSelector == nil && maps.Equal(from.PodSelector.MatchLabels, policy.Spec.PodSelector.MatchLabels)
		} else if name := rule.Ports[0].Port.StrVal; name != "" {
			admitsClients = strings.Contains(read(t, "../docs/operate/kubernetes.md"), "{name: "+name+", containerPort:")
		}
	}
	if !admitsMembers || !admitsClients {
		t.Errorf("the policy admits members at all ports: %v; clients at the port that kubernetes.md names: %v", admitsMembers, admitsClients)
	}
	if set.Spec.ServiceName != service.Name {
		t.Errorf("serviceName is %q, want %q", set.Spec.ServiceName, service.Name)
	}
	container := set.Spec.Template.Spec.Containers[0]
	ports := make(map[string]int32)
	for _, port := range container.Ports {
		ports[port.Name] = port.ContainerPort
	}
	for _, port := range service.Spec.Ports {
		if ports[port.Name] != port.Port {
			t.Errorf("the container does not have the port %s of the service", port.Name)
		}
	}
	for _, port := range dns.Spec.Ports {
		if ports[port.TargetPort.StrVal] == 0 {
			t.Errorf("the container does not have the port %s of the service for DNS", port.Name)
		}
	}
	if !labels.SelectorFromSet(policy.Spec.Ingress[0].From[1].PodSelector.MatchLabels).Matches(labels.Set(sidecar.Spec.Template.Labels)) {
		t.Error("the policy does not admit the agents beside a service")
	}
	for _, probe := range []*core.Probe{container.StartupProbe, container.LivenessProbe, container.ReadinessProbe} {
		if ports[probe.HTTPGet.Port.StrVal] == 0 {
			t.Errorf("the container does not have the port of the probe %s", probe.HTTPGet.Path)
		}
	}
	volumes := make(map[string]bool)
	for _, volume := range set.Spec.Template.Spec.Volumes {
		volumes[volume.Name] = true
	}
	for _, claim := range set.Spec.VolumeClaimTemplates {
		volumes[claim.Name] = true
	}
	for _, mount := range container.VolumeMounts {
		if !volumes[mount.Name] {
			t.Errorf("the pod does not have the volume %s", mount.Name)
		}
	}
	if expect := container.Args[slices.Index(container.Args, "-expect")+1]; expect != strconv.Itoa(int(*set.Spec.Replicas)) {
		t.Errorf("-expect is missing, or differs from the %d replicas", *set.Spec.Replicas)
	}
	checkRestart(t, set.Spec)
}

// checkRestart checks that pods keep their files, and can return with them.
func checkRestart(t *testing.T, set apps.StatefulSetSpec) {
	t.Helper()
	container := set.Template.Spec.Containers[0]
	dataDir := container.Args[slices.Index(container.Args, "-data-dir")+1]
	if !slices.ContainsFunc(set.VolumeClaimTemplates, func(claim core.PersistentVolumeClaim) bool {
		return slices.ContainsFunc(container.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == claim.Name && m.MountPath == dataDir })
	}) {
		t.Error("-data-dir is missing, or is no volume that outlives the pod")
	}
	if container.Lifecycle != nil {
		t.Error("the pod has a hook, but the data directory would keep its drain across the restart")
	}
	if set.PodManagementPolicy != apps.ParallelPodManagement {
		t.Error("after a loss of all pods, the first one and the others would wait for each other")
	}
}
