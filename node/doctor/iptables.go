package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
)

// iptables-legacy keeps its rules in tables that nft does not show. iptables-save prints them
// one per line, in the syntax of iptables-extensions(8). This file translates them to nft's
// JSON form, so that the evaluator in rules.go handles both. A rule with an unknown option is
// treated as one that may or may not match.

// legacyFamilies describes iptables and ip6tables: the nft family name, the file below /proc
// that lists the tables in use, the program that prints the rules, and a fallback program.
var legacyFamilies = []struct{ family, names, tool, other string }{
	{"ip", "/net/ip_tables_names", "iptables-legacy-save", "iptables-save"},
	{"ip6", "/net/ip6_tables_names", "ip6tables-legacy-save", "ip6tables-save"},
}

// readLegacy reads the rules of iptables-legacy and ip6tables-legacy. It runs no program for a
// family without tables, because that would load kernel modules.
func readLegacy(ctx context.Context, proc string) (*ruleset, error) {
	r := &ruleset{sets: map[string]json.RawMessage{}}
	for _, f := range legacyFamilies {
		names, err := os.ReadFile(proc + f.names)
		if os.IsNotExist(err) || err == nil && len(names) == 0 {
			continue
		}
		if err != nil {
			return nil, errNoRules
		}
		raw, err := printRules(ctx, f.tool)
		if err != nil {
			if raw, err = printRules(ctx, f.other); err != nil || strings.Contains(firstLine(raw), "nf_tables") {
				return nil, errNoRules
			}
		}
		r.addSaved(f.family, string(raw))
	}
	return r, nil
}

func firstLine(raw []byte) string {
	line, _, _ := strings.Cut(string(raw), "\n")
	return line
}

// inboundHooks maps the iptables chains that see packets for this machine to their nft hooks.
var inboundHooks = map[string]string{"PREROUTING": "prerouting", "INPUT": "input"}

// addSaved adds the rules that iptables-save printed for a family. It skips the nat table,
// whose rules only redirect packets; nft's nat chains are ignored too.
func (r *ruleset) addSaved(family, text string) {
	table := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "*"):
			table = line[1:]
		case table == "" || table == "nat" || line == "COMMIT":
		case strings.HasPrefix(line, ":"):
			name, rest, _ := strings.Cut(line[1:], " ")
			policy, _, _ := strings.Cut(rest, " ")
			c := &chain{Family: family, Table: table, Name: name, Hook: inboundHooks[name], Policy: strings.ToLower(policy), legacy: true}
			if c.Hook != "" {
				c.Type = "filter"
			}
			r.chains = append(r.chains, c)
		case strings.HasPrefix(line, "-A "):
			words := splitWords(line)
			if c := r.chain(family, table, words[1]); c != nil {
				c.rules = append(c.rules, rule{Family: family, Table: table, Chain: c.Name, Expr: r.translateRule(family, table, words[2:])})
			}
		}
	}
}

// splitWords splits a line at spaces, keeping double-quoted text as one word. The result has at
// least two elements.
func splitWords(line string) (words []string) {
	word := ""
	quoted := false
	inWord := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && quoted && i+1 < len(line):
			i++
			word += line[i : i+1]
		case c == '"':
			quoted, inWord = !quoted, true
		case c == ' ' && !quoted:
			if inWord {
				words = append(words, word)
			}
			word, inWord = "", false
		default:
			word, inWord = word+string(c), true
		}
	}
	if inWord {
		words = append(words, word)
	}
	if len(words) < 2 {
		words = append(words, "", "")
	}
	return words
}

// An expr is one expression of a rule in nft's JSON form.
type expr = map[string]json.RawMessage

// translateRule translates the options of an iptables rule to nft expressions.
func (r *ruleset) translateRule(family, table string, words []string) (out []expr) {
	proto := "th"
	for i := 0; i < len(words); i++ {
		negated := words[i] == "!"
		if negated && i+1 < len(words) {
			i++
		}
		option, value := words[i], ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		op := "=="
		if negated {
			op = "!="
		}
		switch option {
		case "-p":
			proto = protocolName(value)
			if negated {
				proto = "th"
			}
			out = append(out, matchExpr(op, `{"meta":{"key":"l4proto"}}`, protocolName(value)))
		case "--dport", "--destination-port":
			out = append(out, matchExpr(op, `{"payload":{"protocol":"`+jsonSafeProtocol(proto)+`","field":"dport"}}`, parsePorts(value)))
		case "--dports", "--destination-ports":
			out = append(out, matchExpr(op, `{"payload":{"protocol":"`+jsonSafeProtocol(proto)+`","field":"dport"}}`, parseSet(value, parsePorts)))
		case "-i":
			out = append(out, matchExpr(op, `{"meta":{"key":"iifname"}}`, value))
		case "--state", "--ctstate":
			out = append(out, matchExpr(op, `{"ct":{"key":"state"}}`, parseSet(strings.ToLower(value), func(s string) any { return s })))
		case "-m", "--comment", "--reject-with", "--log-prefix", "--log-level", "--nflog-group":
		case "-j", "-g":
			return append(out, r.translateTarget(family, table, option, value)...)
		default:
			out = append(out, expr{"unknown": nil})
			continue // the next word is a value or another option; the rule stays uncertain either way
		}
		i++
	}
	return out
}

// matchExpr returns an nft match expression.
func matchExpr(op, left string, right any) expr {
	raw, err := json.Marshal(map[string]any{"op": op, "left": json.RawMessage(left), "right": right})
	if err != nil {
		return expr{"unknown": nil}
	}
	return expr{"match": raw}
}

// protocolName returns the name of a protocol, which some versions print as a number.
func protocolName(word string) string {
	switch word {
	case "6":
		return "tcp"
	case "17":
		return "udp"
	}
	return word
}

// jsonSafeProtocol returns word if it needs no escaping in JSON, and otherwise "th", nft's name
// for any transport header.
func jsonSafeProtocol(word string) string {
	for _, c := range word {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') {
			return "th"
		}
	}
	return word
}

// parsePorts converts a port, or a range such as 7000:7999, to its nft form.
func parsePorts(text string) any {
	var low, high int
	if n, _ := fmt.Sscanf(text, "%d:%d", &low, &high); n == 2 {
		return map[string]any{"range": []int{low, high}}
	}
	if n, _ := fmt.Sscanf(text, "%d", &low); n == 1 {
		return low
	}
	return map[string]any{"prefix": text} // a form that the evaluator treats as unknown
}

// parseSet converts a comma-separated list to an nft set, applying parseElement to each element.
func parseSet(text string, parseElement func(string) any) any {
	var out []any
	for _, s := range strings.Split(text, ",") {
		out = append(out, parseElement(s))
	}
	return map[string]any{"set": out}
}

// translateTarget translates the target of a -j or -g option to nft expressions.
func (r *ruleset) translateTarget(family, table, option, name string) []expr {
	switch name {
	case "ACCEPT", "DROP", "REJECT", "RETURN":
		return []expr{{strings.ToLower(name): nil}}
	case "LOG", "NFLOG", "MARK", "CONNMARK", "TRACE", "ULOG", "AUDIT":
		return []expr{{"log": nil}}
	}
	if r.chain(family, table, name) == nil { // an extension that may accept the packet
		return []expr{{"unknown": nil}, {"accept": nil}}
	}
	raw, err := json.Marshal(map[string]string{"target": name})
	if err != nil {
		return []expr{{"unknown": nil}, {"accept": nil}}
	}
	if option == "-g" {
		return []expr{{"goto": raw}}
	}
	return []expr{{"jump": raw}}
}
