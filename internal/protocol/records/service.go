package records

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// Service is a service of a member.
type Service struct {
	Name string `json:"name"`
	// Address is the address at which other members reach the service.
	Address netip.AddrPort `json:"address"`
}

// MaxServiceNameBytes is the largest size of the name of a service.
const MaxServiceNameBytes = 64

// MaxServices is the largest number of services of a member, as in the schema of ServiceList.
const MaxServices = 1000

// ServiceListSlot has all services of a member with their health, if its record cannot say as much. It is one value, so
// that no reader sees a part of a change.
var ServiceListSlot = state.Slot{Type: state.TypeID("hearsay.v1.ServiceList"), Field: 1}

// CheckServiceName returns an error if a service cannot have a name.
func CheckServiceName(name string) error {
	if name == "" || len(name) > MaxServiceNameBytes || !utf8.ValidString(name) {
		return fmt.Errorf("the name %q is invalid: give 1 to %d bytes of UTF-8", name, MaxServiceNameBytes)
	}
	return nil
}

// FitServices returns the sorted names of the services that have room in an owner part, which has neither services nor
// features yet. The earlier ones come first, and then the shortest. They leave room for the features.
func FitServices(id string, bare *hearsayv1.OwnerPart, addresses map[string]string, earlier []string) (names []string) {
	services := EncodeServices(addresses)
	slices.SortStableFunc(services, func(a, b hearsayv1.Service) int { return cmp.Compare(a.Size(), b.Size()) })
	room := MaxOwnerBytes(id) - bare.Size() - FeatureBytes
	for _, isEarlier := range []bool{true, false} {
		for _, s := range services {
			if size := sizeInOwnerPart(s); slices.Contains(earlier, s.Name) == isEarlier && size <= room {
				names, room = append(names, s.Name), room-size
			}
		}
	}
	slices.Sort(names)
	return names
}

func sizeInOwnerPart(service hearsayv1.Service) int {
	return (&hearsayv1.OwnerPart{Services: []hearsayv1.Service{service}}).Size()
}

// AddServices adds the services that FitServices has named to an owner part. It returns FeatureMoreServices if there are
// others.
func AddServices(part *hearsayv1.OwnerPart, addresses map[string]string, names []string) (features uint64) {
	for _, name := range names {
		if service, err := EncodeService(name, addresses[name]); err == nil {
			part.Services = append(part.Services, service)
		}
	}
	if len(part.Services) < len(addresses) {
		return FeatureMoreServices
	}
	return 0
}

// EncodeServices returns the valid services for an owner part, sorted by name.
func EncodeServices(addresses map[string]string) []hearsayv1.Service {
	var services []hearsayv1.Service
	for _, name := range slices.Sorted(maps.Keys(addresses)) {
		if service, err := EncodeService(name, addresses[name]); err == nil {
			services = append(services, service)
		}
	}
	return services
}

// EncodeService returns a service for an owner part. Its address is a port such as "8080" or
// ":8080", or an IP address with a port. An unspecified IP address, such as 0.0.0.0, stands for
// the address of the node.
func EncodeService(name, address string) (hearsayv1.Service, error) {
	if err := CheckServiceName(name); err != nil {
		return hearsayv1.Service{}, err
	}
	parsed, ok := parseService(address)
	if !ok {
		return hearsayv1.Service{}, fmt.Errorf("other members cannot reach %s at %q: "+
			"give a port such as 8080, or an IP address with its port such as 10.0.0.7:8080", name, address)
	}
	service := hearsayv1.Service{Name: name, Port: uint32(parsed.Port())}
	if ip := parsed.Addr().Unmap(); !ip.IsUnspecified() {
		service.IP = ip.AsSlice()
	}
	return service, nil
}

// parseService returns the address in a text. It is unspecified if the text has only a port.
func parseService(text string) (address netip.AddrPort, ok bool) {
	if port := strings.TrimPrefix(text, ":"); !strings.Contains(port, ":") {
		text = "0.0.0.0:" + port
	}
	address, err := netip.ParseAddrPort(text)
	return address, err == nil && address.Port() != 0 && address.Addr().Zone() == "" && !address.Addr().IsMulticast()
}

// decodeServices returns the services in an owner part. Services without an IP address are at
// host. Invalid services are ignored, not the record: all nodes must accept the same
// records, whatever their release takes for a valid service.
func (d *ownerDecoder) decodeServices(host netip.Addr) []Service {
	services := make([]Service, 0, len(d.scratch.Services))
	for i := range d.scratch.Services {
		if s, ok := DecodeService(&d.scratch.Services[i], host); ok {
			services = append(services, Service{*d.intern(s.Name), s.Address})
		}
	}
	return services
}

// DecodeService returns a service, and whether it is valid. Without an IP address, it is at host.
func DecodeService(s *hearsayv1.Service, host netip.Addr) (Service, bool) {
	if len(s.IP) > 0 {
		host, _ = netip.AddrFromSlice(s.IP)
	}
	isValid := s.Name != "" && isUnicast(host.Unmap()) && s.Port > 0 && s.Port <= math.MaxUint16
	return Service{s.Name, netip.AddrPortFrom(host.Unmap(), uint16(s.Port))}, isValid
}
