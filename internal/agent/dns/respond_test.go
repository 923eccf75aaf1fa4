package dns

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// member returns a member that is up. A detail is a service, NAME=ADDRESS, or a role.
func member(id, ip string, details ...string) members.Member {
	m := members.Member{Member: hearsay.Member{ID: id, Status: hearsay.StatusUp,
		Endpoints: []hearsay.Endpoint{{Network: "udp", Address: netip.AddrPortFrom(netip.MustParseAddr(ip), 7946)}}}}
	for _, detail := range details {
		if name, address, isService := strings.Cut(detail, "="); isService {
			m.Services = append(m.Services, hearsay.Service{Name: name, Address: netip.MustParseAddrPort(address)})
		} else {
			m.Roles = append(m.Roles, detail)
		}
	}
	return m
}

func zoneOf(self string, all ...members.Member) *zone {
	z := newZone("c.test", self)
	for _, m := range all {
		z.set(m.ID, m, false)
	}
	z.setFreshness(hearsay.FreshnessCurrent)
	return z
}

func sampleZone() *zone {
	sick, leaving := member("sick", "10.0.0.8", "web", "old", "http=10.0.0.8:80"), member("leaving", "10.0.0.9", "web", "http=10.0.0.9:80")
	sick.Health, leaving.Status = hearsay.HealthUnhealthy, hearsay.StatusLeaving
	return zoneOf("a", sick, leaving,
		member("a", "10.0.0.1", "web", "http=10.0.0.1:80"),
		member("a2", "10.0.0.1", "http=10.0.0.1:81"),
		member("b", "fd00::2", "web", "db", "http=[fd00::2]:80", "sql=10.0.1.2:5432"),
		member("A", "10.0.0.3", "Web"))
}

// crowd returns members with the service http, each on its own host.
func crowd(n int) (all []members.Member) {
	for i := range n {
		ip := fmt.Sprintf("10.1.%d.%d", i/256, i%256)
		all = append(all, member(fmt.Sprint("n", i), ip, "http="+ip+":80"))
	}
	return all
}

func question(name string, kind uint16) *dns.Msg {
	return &dns.Msg{MsgHdr: dns.MsgHdr{Id: 7, RecursionDesired: true}, Question: []dns.Question{{Name: name, Qtype: kind, Qclass: dns.ClassINET}}}
}

func pack(t testing.TB, query *dns.Msg) []byte {
	t.Helper()
	packet, err := query.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return packet
}

// ask returns the answer to a query, and its size.
func ask(t *testing.T, z *zone, query *dns.Msg, by route) (*dns.Msg, int) {
	t.Helper()
	packet, answer := z.respond(pack(t, query), by), new(dns.Msg)
	if err := answer.Unpack(packet); err != nil || answer.Id != query.Id || !answer.Response || answer.RecursionAvailable {
		t.Fatalf("%v: %v, %v", query.Question, answer, err)
	}
	return answer, len(packet)
}

// summary returns the code of an answer, and the sorted data of each section.
func summary(answer *dns.Msg) string {
	parts := []string{dns.RcodeToString[answer.Rcode]}
	for _, section := range [][]dns.RR{answer.Answer, answer.Ns, answer.Extra} {
		var texts []string
		for _, r := range section {
			text := strings.TrimPrefix(r.String(), r.Header().String())
			if kind := r.Header().Rrtype; kind == dns.TypeSOA || kind == dns.TypeOPT {
				text = dns.TypeToString[kind]
			}
			texts = append(texts, text)
		}
		if slices.Sort(texts); len(texts) > 0 {
			parts = append(parts, strings.Join(texts, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

func TestNames(t *testing.T) {
	const empty, missing = "NOERROR; SOA", "NXDOMAIN; SOA"
	const all = "NOERROR; 1 1 80 a.node.c.test., 1 1 80 b.node.c.test., 1 1 81 a2.node.c.test.; 10.0.0.1, 10.0.0.1, fd00::2"
	const web = "NOERROR; 1 1 80 a.node.c.test., 1 1 80 b.node.c.test.; 10.0.0.1, fd00::2"
	z := sampleZone()
	for text, want := range map[string]string{
		"A http.service": "NOERROR; 10.0.0.1", "AAAA http.service": "NOERROR; fd00::2", "A HtTp.SERVICE": "NOERROR; 10.0.0.1",
		"SRV http.service": all, "SRV _http._tcp": all, "SRV _http._udp": all, "SRV _http._tcp.web.role": web, "SRV http.service.web.role": web,
		"A web.role": "NOERROR; 10.0.0.1", "AAAA db.role": "NOERROR; fd00::2", "A a.node": "NOERROR; 10.0.0.1", "A A.node": "NOERROR; 10.0.0.1",
		"A " + Label("A") + ".node": "NOERROR; 10.0.0.3", "A " + Label("Web") + ".role": "NOERROR; 10.0.0.3",
		"SRV _sql._tcp": "NOERROR; 1 1 5432 sql.service.b.node.c.test.; 10.0.1.2", "A sql.service.b.node": "NOERROR; 10.0.1.2",
		"ANY http.service": "NOERROR; 10.0.0.1", "ANY b.node": "NOERROR; fd00::2", "ANY role": empty,
		"A db.role": empty, "SRV web.role": empty, "TXT a.node": empty, "A _http._tcp": empty, "SOA a.node": empty,
		"A service": empty, "A node": empty, "A _tcp": empty, "A _tcp.web.role": empty, "A service.b.node": empty, "A ": empty,
		"A sick.node": "NOERROR; 10.0.0.8", "A leaving.node": "NOERROR; 10.0.0.9",
		"A old.role": missing, "A x.a.node": missing, "A service.a.node": missing,
		`A a\.node`: missing, `A \200.node`: missing, "A *.node": missing, "NS ": "NOERROR; c.test.",
	} {
		kind, name, _ := strings.Cut(text, " ")
		name = strings.TrimPrefix(name+".C.test.", ".")
		answer, _ := ask(t, z, question(name, dns.StringToType[kind]), overAllowedUDP)
		if got := summary(answer); got != want || !answer.Authoritative || answer.Truncated || answer.Question[0].Name != name {
			t.Errorf("%s: %s, want %s\n%v", text, got, want, answer)
		}
		for _, r := range answer.Answer {
			if r.Header().Name != name || r.Header().Ttl != ttl {
				t.Errorf("%s: %v", text, r)
			}
		}
	}
	if answer, _ := ask(t, z, question("c.test.", dns.TypeSOA), overTCP); len(answer.Answer) != 1 || answer.Answer[0].(*dns.SOA).Minttl != ttl {
		t.Error(answer)
	}
}

func TestQueriesThatGetNoRecords(t *testing.T) {
	z := sampleZone()
	for name, test := range map[string]struct {
		change func(*dns.Msg)
		want   int
	}{
		"another domain":      {func(m *dns.Msg) { m.Question[0].Name = "example.com." }, dns.RcodeRefused},
		"the root":            {func(m *dns.Msg) { m.Question[0].Name = "." }, dns.RcodeRefused},
		"an equal suffix":     {func(m *dns.Msg) { m.Question[0].Name = "abc.test." }, dns.RcodeRefused},
		"a dot in a label":    {func(m *dns.Msg) { m.Question[0].Name = `a\.c.test.` }, dns.RcodeRefused},
		"another class":       {func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }, dns.RcodeRefused},
		"a transfer":          {func(m *dns.Msg) { m.Question[0].Qtype = dns.TypeAXFR }, dns.RcodeRefused},
		"an update":           {func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }, dns.RcodeNotImplemented},
		"no question":         {func(m *dns.Msg) { m.Question = nil }, dns.RcodeFormatError},
		"two questions":       {func(m *dns.Msg) { m.Question = append(m.Question, m.Question[0]) }, dns.RcodeFormatError},
		"two sets of options": {func(m *dns.Msg) { m.SetEdns0(512, false) }, dns.RcodeFormatError},
		"a later EDNS":        {func(m *dns.Msg) { m.IsEdns0().SetVersion(1) }, dns.RcodeBadVers},
	} {
		query := question("a.node.c.test.", dns.TypeA).SetEdns0(1232, true)
		test.change(query)
		answer, _ := ask(t, z, query, overUDP)
		if options := answer.IsEdns0(); answer.Rcode != test.want || answer.Authoritative || answer.Opcode != query.Opcode || options == nil || options.Version() != 0 {
			t.Errorf("%s: %v", name, answer)
		}
	}
	if answer := pack(t, new(dns.Msg).SetReply(question("a.node.c.test.", dns.TypeA))); z.respond(answer, overAllowedUDP) != nil {
		t.Error("an answer is answered")
	}
}

func TestLargeAnswers(t *testing.T) {
	few, many := zoneOf("a", crowd(10)...), zoneOf("a", crowd(4200)...)
	for _, test := range []struct {
		z           *zone
		kind        uint16
		by          route
		offer       uint16
		size, least int
		isTruncated bool
	}{
		{few, dns.TypeSRV, overAllowedUDP, 0, 512, 10, false}, // without some addresses of targets
		{few, dns.TypeSRV, overAllowedUDP, 100, 512, 10, false},
		{many, dns.TypeA, overAllowedUDP, 0, 512, 29, true},
		{many, dns.TypeSRV, overAllowedUDP, 1232, 1232, 30, true},
		{many, dns.TypeA, overAllowedUDP, 65535, maxDatagramBytes, 500, true},
		{many, dns.TypeA, overTCP, 512, dns.MaxMsgSize, 4090, false},
		{many, dns.TypeSRV, overTCP, 0, dns.MaxMsgSize, 1700, false},
	} {
		query := question("http.service.c.test.", test.kind)
		if test.offer > 0 {
			query.SetEdns0(test.offer, false)
		}
		answer, size := ask(t, test.z, query, test.by)
		again, _ := ask(t, test.z, query, test.by)
		if size > test.size || len(answer.Answer) < test.least || answer.Truncated != test.isTruncated || (answer.IsEdns0() != nil) != (test.offer > 0) {
			t.Errorf("%+v: %d bytes, %d records, %v", test, size, len(answer.Answer), &answer.MsgHdr)
		}
		if summary(answer) != summary(again) || reflect.DeepEqual(answer.Answer, again.Answer) {
			t.Errorf("%+v: two answers must have the same records, in another order", test)
		}
	}
	query := question("http.service.c.test.", dns.TypeA)
	ofA, _ := ask(t, zoneOf("a", crowd(100)...), query, overAllowedUDP)
	if ofB, _ := ask(t, zoneOf("b", crowd(100)...), query, overAllowedUDP); summary(ofA) == summary(ofB) {
		t.Error("two agents leave out the same members")
	}

	packet := pack(t, query)
	work := func(z *zone) float64 { return testing.AllocsPerRun(10, func() { z.respond(packet, overAllowedUDP) }) }
	if small, large := work(zoneOf("a", crowd(100)...)), work(many); large > 2*small {
		t.Errorf("a query makes %v allocations with 100 members, and %v with 4,200", small, large)
	}
}

func TestNoDatagramForAnotherHostIsLargerThanItsQuery(t *testing.T) {
	z, random := sampleZone(), rand.New(rand.NewPCG(testenv.Seed(1), 0))
	query := question("_http._tcp.c.test.", dns.TypeSRV).SetEdns0(4096, false)
	if answer, _ := ask(t, z, query, overUDP); !answer.Truncated || answer.Rcode != dns.RcodeSuccess {
		t.Errorf("the client is not sent to TCP: %v", answer)
	}
	// The name of this question points into the header, which spells a longer one.
	packets := [][]byte{{3, 'a', 1, 'b', 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, 0, 0, 1, 0, 1}}
	for range 5000 {
		packet := pack(t, query)
		for range random.IntN(4) {
			packet[random.IntN(len(packet))] = []byte{0, 1, 0xc0, 0xff, byte(random.Uint32())}[random.IntN(5)]
		}
		packets = append(packets, packet[:len(packet)-random.IntN(2)*random.IntN(len(packet)+1)])
	}
	for _, packet := range packets {
		if answer := z.respond(packet, overUDP); len(answer) > len(packet) {
			t.Fatalf("%x gets %x", packet, answer)
		}
		if answer := z.respond(packet, overTCP); answer != nil && new(dns.Msg).Unpack(answer) != nil {
			t.Fatalf("%x gets the invalid %x", packet, answer)
		}
	}
}

func TestZoneDependsOnlyOnThePresentMembers(t *testing.T) {
	z, random := zoneOf("a"), rand.New(rand.NewPCG(testenv.Seed(1), 0))
	details := []string{"web", "web", "Web", "db", "http=10.0.0.1:80", "sql=10.0.0.2:81", "a.b=[fd00::1]:82"}
	present := make([]members.Member, 5)
	for range 300 {
		i := random.IntN(len(present))
		some := slices.DeleteFunc(slices.Clone(details), func(string) bool { return random.IntN(2) == 0 })
		if present[i] = member(fmt.Sprint(i), fmt.Sprint("10.0.0.", 1+random.IntN(2)), some...); random.IntN(3) == 0 {
			present[i].Status = hearsay.StatusDead
		}
		z.set(present[i].ID, present[i], false)
		if want := zoneOf("a", present...); !reflect.DeepEqual(z.sets, want.sets) || !reflect.DeepEqual(z.names, want.names) || len(z.byMember) != len(want.byMember) {
			t.Fatalf("the names are %v, want %v", z.names, want.names)
		} else if !reflect.DeepEqual(z.spellings, want.spellings) {
			t.Fatalf("the spellings are %v, want %v", z.spellings, want.spellings)
		}
	}
}

func TestLabels(t *testing.T) {
	for name, want := range map[string]string{
		"n1": "n1", "my_service": "my_service", "i-0123456789abcdef": "i-0123456789abcdef",
		"Web": "web-x-2975104784a401e3", "n1.example.com": "n1-example-com-x-f296f202f09a79a3",
	} {
		if got := Label(name); got != want {
			t.Errorf("%q is %q, want %q", name, got, want)
		}
	}
	long := strings.Repeat("a", 62)
	seen := make(map[string]string)
	for _, name := range []string{"web", "Web", "WEB", Label("Web"), Label(Label("Web")), "", Label(""), "-", "_web", "web-", "a.b", "a b", "a-b", "ü", "\xff", "a\n",
		"*", long, long + "a", long + "b", strings.Repeat("abc.", 30)} {
		label := Label(name)
		if other, isTaken := seen[label]; isTaken || len(label) > maxLabelBytes || !plainLabel.MatchString(label) {
			t.Errorf("%q is %q; also %q", name, label, other)
		}
		seen[label] = name
	}
}

func BenchmarkAmong10000Members(b *testing.B) {
	all := crowd(10_000)
	z := zoneOf("a", all...)
	for name, packet := range map[string][]byte{
		"one member":   pack(b, question("n7.node.c.test.", dns.TypeA)),
		"full service": pack(b, question("_http._tcp.c.test.", dns.TypeSRV).SetEdns0(1232, false)),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				z.respond(packet, overAllowedUDP)
			}
		})
	}
	b.Run("leave and join", func(b *testing.B) {
		for b.Loop() {
			z.set("n7", members.Member{}, false)
			z.set("n7", all[7], false)
		}
	})
	b.Run("load", func(b *testing.B) {
		for b.Loop() {
			zoneOf("a", all...)
		}
	})
}

func TestOnlyACurrentZoneDeniesAName(t *testing.T) {
	z := sampleZone()
	for _, c := range []struct {
		freshness      hearsay.Freshness
		name           string
		kind           uint16
		want, extended string
	}{
		{hearsay.FreshnessPending, "a.node", dns.TypeA, "SERVFAIL", "Not Ready"},
		{hearsay.FreshnessStale, "a.node", dns.TypeA, "NOERROR; 10.0.0.1", "Stale Answer"},
		{hearsay.FreshnessStale, "a.node", dns.TypeAAAA, "NOERROR; SOA", "Stale Answer"}, // some clients fail if either type does
		{hearsay.FreshnessStale, "x.node", dns.TypeA, "SERVFAIL", "No Reachable Authority"},
	} {
		z.setFreshness(c.freshness)
		query := question(c.name+".c.test.", c.kind)
		if answer, _ := ask(t, z, query, overAllowedUDP); summary(answer) != c.want {
			t.Errorf("%+v: %s", c, summary(answer))
		}
		query.SetEdns0(1232, false)
		if answer, _ := ask(t, z, query, overAllowedUDP); !strings.Contains(answer.IsEdns0().String(), c.extended) {
			t.Errorf("%+v: %v", c, answer)
		}
		if _, size := ask(t, z, query, overUDP); size > query.Len() {
			t.Errorf("%+v: another host gets %d bytes", c, size)
		}
	}
}

func TestEachOrderIsAsLikelyForAnyPatternOfQueries(t *testing.T) {
	const rounds, orders = 600, 6
	z := zoneOf(fmt.Sprint(testenv.Seed(1)), append(crowd(3), member("x", "fd00::1", "v6"), member("y", "fd00::2", "v6"), member("z", "fd00::3", "v6"))...)
	a, srv, aaaa := question("http.service.c.test.", dns.TypeA), question("_http._tcp.c.test.", dns.TypeSRV), question("v6.role.c.test.", dns.TypeAAAA)
	for _, pattern := range [][]*dns.Msg{{a}, {a, a, a}, {a, aaaa, srv}} {
		seen := make(map[string]int)
		for range rounds {
			for client, query := range pattern {
				answer, _ := ask(t, z, query, overAllowedUDP)
				seen[fmt.Sprint(client, answer.Answer)]++
			}
		}
		// Half of the mean is 5.5 standard deviations below it.
		if counts := slices.Collect(maps.Values(seen)); len(seen) != orders*len(pattern) || slices.Min(counts) < rounds/orders/2 {
			t.Errorf("%d clients in turn get their orders %v times", len(pattern), counts)
		}
	}
}

func TestShuffledAnswerStillFits(t *testing.T) {
	answer, size := ask(t, zoneOf("a", crowd(1400)...), question("_http._tcp.c.test.", dns.TypeSRV), overTCP)
	if size > dns.MaxMsgSize || len(answer.Answer) != 1400 || answer.Truncated {
		t.Errorf("%d records in %d bytes", len(answer.Answer), size)
	}
}

func TestNamesResolveAsTheyAreWritten(t *testing.T) {
	const empty, missing, first = "NOERROR; SOA", "NXDOMAIN; SOA", "NOERROR; 10.0.0.1"
	const id = "Web-3.example.com"
	drained := member("DB1", "10.0.0.2", "cache")
	drained.ServiceHealth = map[string]hearsay.Health{"mail": hearsay.HealthUnhealthy}
	drained.Health = hearsay.HealthUnhealthy
	z := zoneOf("a", drained, member(id, "10.0.0.1", "Web", "eu.west", "Cache", "API.v2=10.0.0.1:80", "SQL=10.0.1.1:81"),
		member("example.com", "10.0.0.3"), member("Twin", "10.0.0.4", "Mail=10.0.0.4:25"), member("TWIN", "10.0.0.5"), member("a.node", "10.0.0.6"),
		member(strings.ToUpper(Label("Gone")), "10.0.0.7"))
	srv := "NOERROR; 1 1 80 " + Label(id) + ".node.c.test.; 10.0.0.1"
	for text, want := range map[string]string{
		"A Web-3.example.com.node": first, "A web-3.EXAMPLE.com.node": first, "A " + Label(id) + ".node": first,
		"A example.com.node": "NOERROR; 10.0.0.3", "A db1.node": "NOERROR; 10.0.0.2", "A a.node.node": "NOERROR; 10.0.0.6",
		"A Web.role": first, "A eu.west.role": first, "A api.v2.service": first, "A sql.service." + id + ".node": "NOERROR; 10.0.1.1",
		"SRV _API.v2._tcp": srv, "SRV _api.v2._udp.eu.west.role": srv, "SRV api.v2.service." + Label("Web") + ".role": srv,
		"A com.node": empty, "A west.role": empty, "A v2._tcp": empty, "A v2.service.web.role": empty, "A _tcp.eu.west.role": empty,
		"AAAA " + id + ".node": empty, "A x.example.com.node": missing, "A web-3.node": missing, "A web.node": missing,
		"SRV api.v2._tcp": missing, `A example\.com.node`: missing,
		// No member gets the clients of another one.
		"A cache.role": missing, "A mail.service": missing,
		"A twin.node": missing, "A " + Label("Twin") + ".node": "NOERROR; 10.0.0.4", "A " + Label("Gone") + ".node": missing,
	} {
		kind, name, _ := strings.Cut(text, " ")
		if answer, _ := ask(t, z, question(name+".c.test.", dns.StringToType[kind]), overTCP); summary(answer) != want {
			t.Errorf("%s: %s, want %s", text, summary(answer), want)
		}
	}
}
