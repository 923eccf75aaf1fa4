// Package deploytest tests the files in deploy/. It is a separate module, because it needs the
// types of Kubernetes and the parser of Prometheus.
package deploytest
