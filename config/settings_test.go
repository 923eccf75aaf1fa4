package config

import (
	"errors"
	"net/netip"
	"reflect"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestEveryFieldIsConvertedInBothDirections(t *testing.T) {
	loaded, err := config.Load("", []string{"HEARSAY_UNKNOWN=1"}, []string{"node_id=a", "seeds_file=s", "additional_transports=tcp", "tcp.insecure=true"})
	if err != nil {
		t.Fatal(err)
	}
	public := publicSettings(loaded)
	public.loaded = config.Settings{}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[config.Settings]()) {
		got, want := reflect.ValueOf(*public.current()).FieldByName(field.Name), reflect.ValueOf(*loaded).FieldByName(field.Name)
		if field.IsExported() && (want.IsZero() || !reflect.DeepEqual(got.Interface(), want.Interface())) {
			t.Errorf("%s is %v, want %v and not zero", field.Name, got, want)
		}
	}
}

func TestErrorsHaveThePublicTypes(t *testing.T) {
	_, err := Load(t.TempDir(), nil, nil)
	if !errors.As(err, new(*Error)) || !errors.As(err, new(Problem)) {
		t.Errorf("%#v", err)
	}
}

// pigeons is a transport of a program's own.
type pigeons struct{ transport.Opener }

func TestConfigKeepsTheProgramsOwnTransports(t *testing.T) {
	address := netip.MustParseAddrPort("127.0.0.1:1")
	for _, own := range []transport.Opener{pigeons{}, udp.Config{Listen: address, Insecure: true}} {
		s, err := Load("", nil, []string{"node_id=a", "additional_transports=tcp", "tcp.insecure=true"})
		if err != nil {
			t.Fatal(err)
		}
		s.Node.Transport, s.Node.AdditionalTransports = own, []transport.Opener{&pigeons{}}
		s.Node.AdvertiseBy = map[string]netip.AddrPort{"pigeons": address}
		for range 2 {
			if s.Node, err = s.Config(); err != nil {
				t.Fatal(err)
			}
			got := append([]transport.Opener{s.Node.Transport}, s.Node.AdditionalTransports...)
			if !reflect.DeepEqual(got, []transport.Opener{own, s.TCP, &pigeons{}}) || s.Node.AdvertiseBy["pigeons"] != address {
				t.Errorf("transports %+v, advertised %v", got, s.Node.AdvertiseBy)
			}
		}
	}
}

func TestTransportThatIsAssignedBackFollowsTheSettings(t *testing.T) {
	loaded, err := Load("", nil, []string{"node_id=a", "transport=tcp", "tls.ca_file=ca", "tls.cert_file={node_id}", "tls.key_file=key"})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Settings{loaded, {Node: loaded.Node, Transport: "tcp", TCP: loaded.TCP}} {
		for _, id := range []string{"a", "b", "c"} {
			s.Node.NodeID = id
			if s.Node, err = s.Config(); err != nil {
				t.Fatal(err)
			}
			if got := s.Node.Transport.(tcp.Config).CertFile; got != id {
				t.Errorf("%s has the certificate %s", id, got)
			}
		}
	}
}
