package mdns

import (
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// typeNSEC is the record that lists the types that a name has (RFC 4034, section 4). Without it, a
// client that asks for the other address family waits for seconds.
const typeNSEC dnsmessage.Type = 47

// A query holds the questions in one packet about our name.
type query struct {
	id      uint16
	a, aaaa bool // asked for explicitly
	all     bool
	other   bool // a type that the name does not have
	unicast bool // every question asks for a unicast response
	legacy  bool // the source port is not 5353
	last    dnsmessage.Question
	known   []netip.Addr // the querier's known answers
	denial  bool         // the querier also has our NSEC record
}

// parseQuery extracts the questions about the given name. ok is false if there are none.
// Malformed data after them is ignored.
func parseQuery(packet []byte, name string, legacy bool) (q query, ok bool) {
	var p dnsmessage.Parser
	head, err := p.Start(packet)
	if err != nil || head.Response || head.OpCode != 0 {
		return q, false
	}
	q = query{id: head.ID, unicast: true, legacy: legacy}
	for {
		one, err := p.Question()
		if err != nil {
			if err == dnsmessage.ErrSectionDone && !legacy {
				q.readKnownAnswers(&p, name)
			}
			return q, ok
		}
		class := one.Class &^ unicastBit
		if !strings.EqualFold(one.Name.String(), name+".") || class != dnsmessage.ClassINET && class != dnsmessage.ClassANY {
			continue
		}
		switch one.Type {
		case dnsmessage.TypeA:
			q.a = true
		case dnsmessage.TypeAAAA:
			q.aaaa = true
		case dnsmessage.TypeALL:
			q.all = true
		default:
			q.other = true
		}
		q.unicast = q.unicast && (legacy || one.Class&unicastBit != 0)
		q.last, ok = one, true
	}
}

// readKnownAnswers reads the querier's known answers: records with more than half of their TTL left are
// not repeated (RFC 6762, section 7.1).
func (q *query) readKnownAnswers(p *dnsmessage.Parser, name string) {
	for {
		h, err := p.AnswerHeader()
		if err != nil {
			return
		}
		counts := strings.EqualFold(h.Name.String(), name+".") && h.Class&^flushBit == dnsmessage.ClassINET && h.TTL >= ttlSeconds/2
		switch {
		case counts && h.Type == dnsmessage.TypeA:
			r, err := p.AResource()
			if err != nil {
				return
			}
			q.known = append(q.known, netip.AddrFrom4(r.A))
		case counts && h.Type == dnsmessage.TypeAAAA:
			r, err := p.AAAAResource()
			if err != nil {
				return
			}
			q.known = append(q.known, netip.AddrFrom16(r.AAAA))
		default:
			q.denial = q.denial || counts && h.Type == typeNSEC
			if p.SkipAnswer() != nil {
				return
			}
		}
	}
}

// answer returns the response to a query, given our name and addresses. It is nil if the packet
// is not a query about that name, or the querier knows the answer.
func answer(packet []byte, name string, has []netip.Addr, legacy bool) (out []byte, unicast bool) {
	q, ok := parseQuery(packet, name, legacy)
	if !ok || len(has) == 0 {
		return nil, false
	}
	v4, v6 := slices.ContainsFunc(has, netip.Addr.Is4), slices.ContainsFunc(has, netip.Addr.Is6)
	deny := (q.a && !v4 || q.aaaa && !v6 || q.other) && !q.denial
	r := reply{name: name, ttl: ttlSeconds}
	for _, a := range has {
		switch asked := q.all || q.a && a.Is4() || q.aaaa && a.Is6(); {
		case slices.Contains(q.known, a):
		case asked:
			r.answers = append(r.answers, a)
		default: // a querier of one address family will want the other too
			r.extra = append(r.extra, a)
		}
	}
	if len(r.answers) == 0 && !deny {
		return nil, false
	}
	if missing := !v4 || !v6; deny || missing && !q.denial {
		r.has, r.deny = has, deny
	}
	if legacy {
		r.ttl = ttlLegacy
		r.asked = &q.last
		r.id = q.id
	}
	return r.packet(), q.unicast
}

// A reply is a response about our name.
type reply struct {
	name    string
	ttl     uint32
	answers []netip.Addr
	extra   []netip.Addr // not asked for
	has     []netip.Addr // if not nil, add an NSEC record with the types of these addresses
	deny    bool         // the NSEC record is the answer, not an addition

	// For legacy queriers, which get their question and id back, and a short TTL (RFC 6762, section
	// 6.7).
	asked *dnsmessage.Question
	id    uint16
}

// packet encodes the reply. It returns nil if the reply is empty.
func (r reply) packet() []byte {
	n, err := dnsmessage.NewName(r.name + ".")
	if err != nil {
		return nil
	}
	h := dnsmessage.ResourceHeader{Name: n, Class: dnsmessage.ClassINET | flushBit, TTL: r.ttl}
	b := dnsmessage.NewBuilder(nil, dnsmessage.Header{Response: true, Authoritative: true, ID: r.id})
	b.EnableCompression()
	if r.asked != nil {
		h.Class, r.asked.Class = dnsmessage.ClassINET, r.asked.Class&^unicastBit
		if b.StartQuestions() != nil || b.Question(*r.asked) != nil {
			return nil
		}
	}
	// A plain resolver reads a response without answers as "no such record".
	denied := r.has != nil && r.deny && r.asked == nil
	if b.StartAnswers() != nil || put(&b, h, r.answers, true, true) != len(r.answers) || denied && b.UnknownResource(h, nsec(r.name, r.has)) != nil {
		return nil
	}
	if len(r.answers) == 0 && r.has == nil {
		return nil
	}
	if b.StartAdditionals() != nil || put(&b, h, r.extra, true, true) != len(r.extra) ||
		r.has != nil && !denied && b.UnknownResource(h, nsec(r.name, r.has)) != nil {
		return nil
	}
	out, err := b.Finish()
	if err != nil {
		return nil
	}
	return out
}

// nsec returns the record that lists the types that a name has, and so denies all others (RFC 6762,
// section 6.1).
func nsec(name string, has []netip.Addr) dnsmessage.UnknownResource {
	var data []byte
	for label := range strings.SplitSeq(name, ".") {
		data = append(append(data, byte(len(label))), label...)
	}
	data = append(data, 0)
	var types [4]byte // one bit for each type, the first is type 0
	for _, a := range has {
		t := dnsmessage.TypeA
		if a.Is6() {
			t = dnsmessage.TypeAAAA
		}
		types[t/8] |= 0x80 >> (t % 8)
	}
	used := len(types)
	for types[used-1] == 0 {
		used--
	}
	return dnsmessage.UnknownResource{Type: typeNSEC, Data: append(append(data, 0, byte(used)), types[:used]...)}
}
