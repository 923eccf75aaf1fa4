package config

import (
	"errors"
	"reflect"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/config"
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
