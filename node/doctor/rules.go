package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file evaluates the kernel's packet filter, as printed by `nft -j list ruleset`
// (libnftables-json(5)). That covers current iptables, which is a front end to nftables;
// iptables.go adds the rules of iptables-legacy.
//
// The first packet of an inbound connection is traced through the input and prerouting chains.
// An expression that is not understood counts as "may match". If such a rule may accept the
// packet, no later drop is reported.

// A ruleset holds the firewall's chains and sets, and the state of tracing one packet.
type ruleset struct {
	chains   []*chain
	sets     map[string]json.RawMessage // family/table/name to elements
	steps    int                        // rules evaluated for the current packet
	outcomes map[*chain]outcome         // cached outcome of each chain that the current packet has entered
}

// An outcome is a chain's verdict and, for a drop, a description of the rule responsible.
type outcome struct {
	verdict ruleVerdict
	why     string
}

type chain struct {
	Family, Table, Name, Type, Hook, Policy string
	Prio                                    json.RawMessage

	rules  []rule
	legacy bool // the chain belongs to iptables-legacy
}

type rule struct {
	Family, Table, Chain string
	Expr                 []map[string]json.RawMessage
	Comment              string
}

// A packet is the first packet of a connection from another machine to a local port.
type packet struct {
	proto string // tcp, udp
	port  uint16
	v6    bool
}

// family returns nft's names for the packet's address family: as a chain family, and as a value
// of nfproto.
func (p packet) family() (chains, nfproto string) {
	if p.v6 {
		return "ip6", "ipv6"
	}
	return "ip", "ipv4"
}

// A ruleVerdict is the result of running a packet through a rule or a chain.
type ruleVerdict int

const (
	verdictContinue ruleVerdict = iota // no decision: evaluation continues
	verdictAccept                      // accepted
	verdictDrop                        // dropped or rejected
	verdictUnknown                     // a rule that may match may have accepted the packet
)

const (
	rulesTimeout = 5 * time.Second // timeout for a program that prints rules
	rulesMax     = 16 << 20        // bytes of a ruleset
	jumpsMax     = 16              // the limit of nf_tables
	stepsMax     = 100_000         // rules evaluated for one packet
)

var errNoRules = errors.New("doctor: the firewall's rules cannot be read")

// readRules reads the rules of nft and of iptables-legacy. It fails if neither yields any,
// because the programs are missing or permission is denied.
func readRules(ctx context.Context, proc string) (*ruleset, error) {
	old, oldErr := readLegacy(ctx, proc)
	var r *ruleset
	raw, err := printRules(ctx, "nft", "-j", "list", "ruleset")
	if err == nil {
		r, err = parseRules(raw)
	}
	switch {
	case err != nil && (oldErr != nil || len(old.chains) == 0):
		return nil, errNoRules
	case err != nil:
		return old, nil
	case oldErr == nil:
		r.chains = append(r.chains, old.chains...)
	}
	return r, nil
}

// printRules runs a program that prints rules, and returns its output.
func printRules(ctx context.Context, name string, args ...string) ([]byte, error) {
	path := name
	for _, dir := range []string{"/usr/sbin", "/sbin", "/usr/bin"} {
		if p, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			path = p
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, rulesTimeout)
	defer cancel()
	raw, err := exec.CommandContext(ctx, path, args...).Output()
	if err != nil || len(raw) == 0 || len(raw) > rulesMax {
		return nil, errNoRules
	}
	return raw, nil
}

func parseRules(raw []byte) (*ruleset, error) {
	var doc struct {
		Nftables []map[string]json.RawMessage
	}
	if err := json.Unmarshal(raw, &doc); err != nil || doc.Nftables == nil {
		return nil, errNoRules
	}
	r := &ruleset{sets: map[string]json.RawMessage{}}
	for _, item := range doc.Nftables {
		if v, ok := item["chain"]; ok {
			c := &chain{}
			if json.Unmarshal(v, c) == nil {
				r.chains = append(r.chains, c)
			}
		}
		if v, ok := item["set"]; ok {
			var s struct {
				Family, Table, Name string
				Elem                json.RawMessage
			}
			if json.Unmarshal(v, &s) == nil {
				r.sets[s.Family+"/"+s.Table+"/"+s.Name] = s.Elem
			}
		}
		if v, ok := item["rule"]; ok {
			var u rule
			if json.Unmarshal(v, &u) == nil {
				if c := r.chain(u.Family, u.Table, u.Chain); c != nil {
					c.rules = append(c.rules, u)
				}
			}
		}
	}
	return r, nil
}

func (r *ruleset) chain(family, table, name string) *chain {
	for _, c := range r.chains {
		if c.Family == family && c.Table == table && c.Name == name {
			return c
		}
	}
	return nil
}

// drops returns a description of the rule or policy that certainly drops p, and the base chain
// (the one attached to a hook) in which the packet was dropped. The description is "" if
// nothing certainly drops p.
func (r *ruleset) drops(p packet) (why string, in *chain) {
	r.steps, r.outcomes = 0, map[*chain]outcome{}
	family, _ := p.family()
	for _, c := range r.chains {
		if c.Hook != "input" && c.Hook != "prerouting" || c.Type != "filter" || c.Family != "inet" && c.Family != family {
			continue
		}
		f, why := r.evalChain(c, p, 0)
		if f == verdictContinue && c.Policy == "drop" {
			f, why = verdictDrop, "the policy of chain "+c.Name+" in table "+c.Table
		}
		if f == verdictDrop {
			return why, c
		}
	}
	return "", nil
}

// evalChain returns a chain's verdict on p. It evaluates each chain only once, however many
// jumps lead to it.
func (r *ruleset) evalChain(c *chain, p packet, depth int) (ruleVerdict, string) {
	o, entered := r.outcomes[c]
	if !entered {
		r.outcomes[c] = outcome{verdict: verdictUnknown} // the result if the chain jumps back to itself
		o.verdict, o.why = r.evalRules(c, p, depth)
		r.outcomes[c] = o
	}
	return o.verdict, o.why
}

// evalRules runs p through the rules of c in order.
func (r *ruleset) evalRules(c *chain, p packet, depth int) (ruleVerdict, string) {
	if depth > jumpsMax {
		return verdictUnknown, ""
	}
	maybeAccepted := false
	for i, u := range c.rules {
		r.steps++
		if r.steps > stepsMax {
			return verdictUnknown, ""
		}
		f, why, certain := r.evalRule(u, p, depth)
		if f == verdictDrop && certain && why == "" {
			why = fmt.Sprintf("rule %d of chain %s in table %s", i+1, c.Name, c.Table)
		}
		switch {
		case f == verdictContinue:
		case f == verdictUnknown, !certain && f == verdictAccept:
			maybeAccepted = true
		case !certain:
			// a rule that may drop proves nothing
		case maybeAccepted && f == verdictDrop:
			return verdictUnknown, ""
		case f == verdictReturn:
			return endOfChain(maybeAccepted)
		default:
			return f, why
		}
	}
	return endOfChain(maybeAccepted)
}

// endOfChain returns the verdict for a packet that leaves a chain without a decision.
func endOfChain(maybeAccepted bool) (ruleVerdict, string) {
	if maybeAccepted {
		return verdictUnknown, ""
	}
	return verdictContinue, ""
}

// verdictReturn is like verdictContinue, but skips the rest of the current chain.
const verdictReturn ruleVerdict = 100

// evalRule returns a rule's verdict on p, and whether the rule certainly matches.
func (r *ruleset) evalRule(u rule, p packet, depth int) (f ruleVerdict, why string, certain bool) {
	certain = true
	for _, x := range u.Expr {
		for key, raw := range x {
			switch key {
			case "match":
				switch r.match(u, raw, p) {
				case noMatch:
					return verdictContinue, "", true
				case maybeMatch:
					certain = false
				}
			case "accept":
				return verdictAccept, "", certain
			case "drop", "reject":
				return verdictDrop, "", certain
			case "return":
				return verdictReturn, "", certain
			case "jump", "goto":
				var to struct{ Target string }
				if json.Unmarshal(raw, &to) != nil {
					return verdictUnknown, "", false
				}
				return r.evalJump(u, to.Target, key == "goto", p, depth, certain)
			case "vmap":
				return r.evalVerdictMap(u, raw, p, depth, certain)
			case "counter", "log", "comment", "mangle", "notrack", "meta":
			default: // limits, quotas, extensions of iptables
				certain = false
			}
		}
	}
	return verdictContinue, "", certain
}

// evalJump follows a jump, or a goto if isGoto is set. After a goto, a packet that leaves the
// target chain also leaves the current one.
func (r *ruleset) evalJump(u rule, target string, isGoto bool, p packet, depth int, certain bool) (ruleVerdict, string, bool) {
	c := r.chain(u.Family, u.Table, target)
	if c == nil {
		return verdictUnknown, "", false
	}
	f, why := r.evalChain(c, p, depth+1)
	if f == verdictContinue && isGoto {
		f = verdictReturn
	}
	return f, why, certain
}

// evalVerdictMap evaluates a rule such as `ct state vmap { established : accept }`.
func (r *ruleset) evalVerdictMap(u rule, raw json.RawMessage, p packet, depth int, certain bool) (ruleVerdict, string, bool) {
	var m struct {
		Key  json.RawMessage
		Data struct{ Set [][2]json.RawMessage }
	}
	if json.Unmarshal(raw, &m) != nil || m.Data.Set == nil {
		return verdictUnknown, "", false
	}
	maybe := false
	for _, pair := range m.Data.Set {
		match, err := json.Marshal(map[string]json.RawMessage{"op": json.RawMessage(`"=="`), "left": m.Key, "right": pair[0]})
		var verdict map[string]json.RawMessage
		if err != nil || json.Unmarshal(pair[1], &verdict) != nil {
			return verdictUnknown, "", false
		}
		switch r.match(u, match, p) {
		case maybeMatch:
			maybe = true
		case matches:
			return r.evalRule(rule{Family: u.Family, Table: u.Table, Expr: []map[string]json.RawMessage{verdict}}, p, depth)
		}
	}
	if maybe {
		return verdictUnknown, "", false
	}
	return verdictContinue, "", certain
}

// A matchResult is the three-valued result of matching a packet.
type matchResult int

const (
	noMatch matchResult = iota
	matches
	maybeMatch
)

func negate(a matchResult) matchResult {
	switch a {
	case noMatch:
		return matches
	case matches:
		return noMatch
	}
	return maybeMatch
}

func resultOf(b bool) matchResult {
	if b {
		return matches
	}
	return noMatch
}

// match evaluates one match expression of rule u against p.
func (r *ruleset) match(u rule, raw json.RawMessage, p packet) matchResult {
	var m struct {
		Op          string
		Left, Right json.RawMessage
	}
	if json.Unmarshal(raw, &m) != nil {
		return maybeMatch
	}
	value, a := packetField(m.Left, p)
	if value == nil {
		return a
	}
	switch fits := r.matchRight(u, m.Right, value); m.Op {
	case "==", "in":
		return fits
	case "!=":
		return negate(fits)
	}
	return maybeMatch
}

// packetField returns p's value of the field on the left of a match. If the field alone decides
// the match, it returns nil and the result.
func packetField(raw json.RawMessage, p packet) (any, matchResult) {
	var left struct {
		Payload *struct{ Protocol, Field string }
		Meta    *struct{ Key string }
		Ct      *struct{ Key string }
	}
	if json.Unmarshal(raw, &left) != nil {
		return nil, maybeMatch
	}
	_, nfproto := p.family()
	other := map[bool]string{false: "ip6", true: "ip"}[p.v6] // the IP header that p lacks
	switch {
	case left.Payload != nil && left.Payload.Field == "dport":
		if left.Payload.Protocol != "th" && left.Payload.Protocol != p.proto {
			return nil, noMatch
		}
		return float64(p.port), matches
	case left.Payload != nil && left.Payload.Protocol == other:
		return nil, noMatch
	case left.Payload != nil && left.Payload.Protocol == "ip" && left.Payload.Field == "protocol",
		left.Payload != nil && left.Payload.Protocol == "ip6" && left.Payload.Field == "nexthdr",
		left.Meta != nil && left.Meta.Key == "l4proto":
		return p.proto, matches
	case left.Payload != nil && slices.Contains([]string{"icmp", "icmpv6", "sctp", "dccp"}, left.Payload.Protocol),
		left.Payload != nil && (left.Payload.Protocol == "tcp" || left.Payload.Protocol == "udp") && left.Payload.Protocol != p.proto:
		return nil, noMatch
	case left.Meta != nil && left.Meta.Key == "nfproto":
		return nfproto, matches
	case left.Meta != nil && (left.Meta.Key == "iifname" || left.Meta.Key == "iif"):
		return externalInterface, matches
	case left.Ct != nil && left.Ct.Key == "state":
		return "new", matches
	}
	return nil, maybeMatch
}

// anyInterface is the type of externalInterface, which stands for any interface but loopback.
type anyInterface struct{}

var externalInterface = anyInterface{}

// matchRight matches value against the right side of a match: a value, a range, a list or a
// named set.
func (r *ruleset) matchRight(u rule, raw json.RawMessage, value any) matchResult {
	var right any
	if json.Unmarshal(raw, &right) != nil {
		return maybeMatch
	}
	return r.matchValue(u, right, value, 0)
}

// matchValue is matchRight for a decoded right side. depth counts the named sets entered.
func (r *ruleset) matchValue(u rule, right, value any, depth int) matchResult {
	switch v := right.(type) {
	case string:
		if name, ok := strings.CutPrefix(v, "@"); ok {
			elem, known := r.sets[u.Family+"/"+u.Table+"/"+name]
			var list any
			if !known || depth > 0 || json.Unmarshal(elem, &list) != nil && len(elem) > 0 {
				return maybeMatch
			}
			return r.matchValue(u, list, value, depth+1)
		}
		if value == externalInterface {
			if v == "lo" {
				return noMatch
			}
			return maybeMatch
		}
		return resultOf(v == value)
	case float64:
		return resultOf(v == value)
	case nil:
		return noMatch // an empty set
	case []any:
		return r.anyOf(u, v, value, depth)
	case map[string]any:
		if set, ok := v["set"].([]any); ok {
			return r.anyOf(u, set, value, depth)
		}
		if elem, ok := v["elem"].(map[string]any); ok {
			return r.matchValue(u, elem["val"], value, depth)
		}
		port, isPort := value.(float64)
		if ends, ok := v["range"].([]any); ok && len(ends) == 2 && isPort {
			low, ok1 := ends[0].(float64)
			high, ok2 := ends[1].(float64)
			if ok1 && ok2 {
				return resultOf(low <= port && port <= high)
			}
		}
	}
	return maybeMatch
}

func (r *ruleset) anyOf(u rule, list []any, value any, depth int) matchResult {
	out := noMatch
	for _, v := range list {
		switch r.matchValue(u, v, value, depth) {
		case matches:
			return matches
		case maybeMatch:
			out = maybeMatch
		}
	}
	return out
}
