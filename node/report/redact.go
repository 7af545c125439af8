package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/lazyregexp"
)

// A Redactor replaces identifying data in a text with numbered placeholders, such as host-1.
// The same value always gets the same placeholder, so related lines can still be matched. The
// zero value replaces addresses, host names, and paths below user-named directories.
type Redactor struct {
	// Addresses keeps IP addresses and host names.
	Addresses bool

	known  map[string]string // lower-case value -> placeholder
	count  map[string]int    // placeholders issued, by kind
	search *regexp.Regexp    // matches the keys of known; nil until compiled
}

// Hide registers words to be replaced wherever they appear as whole words, in any case, and
// also when escaped for a log, a URL or JSON. Their placeholders are kind and a number.
func (r *Redactor) Hide(kind string, words ...string) {
	for _, w := range words {
		if len(w) < 2 || r.known[strings.ToLower(w)] != "" {
			continue
		}
		placeholder := r.placeholder(kind, w)
		for _, form := range escapedForms(w) {
			r.known[strings.ToLower(form)] = placeholder
		}
		r.search = nil
	}
}

// escapedForms returns w and its Go, JSON and URL escapes.
func escapedForms(w string) []string {
	quoted := strconv.Quote(w)
	ascii := strconv.QuoteToASCII(w)
	inJSON, _ := json.Marshal(w) // cannot fail for a string
	out := []string{w, quoted[1 : len(quoted)-1], ascii[1 : len(ascii)-1], strings.Trim(string(inJSON), `"`), url.PathEscape(w), url.QueryEscape(w)}
	slices.Sort(out)
	return slices.Compact(out)
}

// placeholder returns the placeholder of a value, assigning one on first use.
func (r *Redactor) placeholder(kind, value string) string {
	if r.known == nil {
		r.known, r.count = map[string]string{}, map[string]int{}
	}
	key := strings.ToLower(value)
	if r.known[key] == "" {
		r.count[kind]++
		r.known[key] = fmt.Sprintf("%s-%d", kind, r.count[kind])
	}
	return r.known[key]
}

// Redact returns text with all identifying data replaced.
func (r *Redactor) Redact(text []byte) []byte {
	text = r.redactWords(text)
	text = r.redactPaths(text)
	if r.Addresses {
		return text
	}
	return r.redactAddresses(r.redactHosts(text))
}

// Log is like Redact, for text that contains error messages: log lines, the doctor's findings,
// or a crash trace. It also removes coordinates and the text that errors quote.
func (r *Redactor) Log(text []byte) []byte {
	text = quotedValue().ReplaceAllFunc(text, func(v []byte) []byte {
		i, j := bytes.Index(v, []byte(`\"`)), bytes.LastIndex(v, []byte(`\"`))
		if i < 0 {
			return v
		}
		return slices.Concat(v[:i], []byte(`\"…`), v[max(i+2, j):])
	})
	text = panicLine().ReplaceAllFunc(text, func(line []byte) []byte { return []byte(scrubError(string(line))) })
	return coordinatePattern().ReplaceAll(r.Redact(text), []byte("(place)"))
}

var (
	quotedValue = lazyregexp.New(`"(?:[^"\\\n]|\\.)*"`) // a log attribute's value
	panicLine   = lazyregexp.New(`(?m)^\s*panic: .*$`)
)

// redactWords replaces the words registered with Hide.
func (r *Redactor) redactWords(text []byte) []byte {
	if len(r.known) == 0 {
		return text
	}
	if r.search == nil {
		var all []string
		for w := range r.known {
			all = append(all, regexp.QuoteMeta(w))
		}
		slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) }) // prefer the longest match
		r.search = regexp.MustCompile("(?i)" + strings.Join(all, "|"))
	}
	return replaceMatches(text, r.search, func(m []int) (string, bool) {
		before, _ := utf8.DecodeLastRune(text[:m[0]])
		after, _ := utf8.DecodeRune(text[m[1]:])
		if isWordChar(before) || isWordChar(after) {
			return "", false
		}
		in, ok := r.known[strings.ToLower(string(text[m[0]:m[1]]))]
		return in, ok
	})
}

func isWordChar(c rune) bool {
	return c != utf8.RuneError && (unicode.IsLetter(c) || unicode.IsDigit(c))
}

// replaceMatches replaces each match of pattern with the result of replace, unless that returns
// false.
func replaceMatches(text []byte, pattern *regexp.Regexp, replace func(m []int) (string, bool)) []byte {
	var out bytes.Buffer
	at := 0
	for _, m := range pattern.FindAllSubmatchIndex(text, -1) {
		if in, ok := replace(m); ok {
			out.Write(text[at:m[0]])
			out.WriteString(in)
			at = m[1]
		}
	}
	if at == 0 {
		return text
	}
	out.Write(text[at:])
	return out.Bytes()
}

var (
	// failedPath matches the path in a file system error, which may contain spaces.
	failedPath = lazyregexp.New(`\b[a-z]+ (/[^\n"]+?): `)
	// quotedPath and userPath match paths below directories whose entries users name.
	quotedPath = lazyregexp.New(`"(/(?:` + userDirs + `)/[^"\n]*)"`)
	userPath   = lazyregexp.New(`(/(?:` + userDirs + `)/[^\s"'<>|:,;()]+)`)
)

const userDirs = `home|media|mnt|run/media|srv|Users|Volumes`

// redactPaths replaces paths below userDirs.
func (r *Redactor) redactPaths(text []byte) []byte {
	text = replaceGroups(text, failedPath(), func(path string) (string, bool) {
		if !userPath().MatchString(path) {
			return "", false
		}
		return r.placeholder("path", path), true
	})
	for _, p := range []*regexp.Regexp{quotedPath(), userPath()} {
		text = replaceGroups(text, p, func(path string) (string, bool) { return r.placeholder("path", path), true })
	}
	return text
}

// replaceGroups is like replaceMatches, but replaces each capture group.
func replaceGroups(text []byte, pattern *regexp.Regexp, replace func(string) (string, bool)) []byte {
	return replaceMatches(text, pattern, func(m []int) (string, bool) {
		var out strings.Builder
		at, changed := m[0], false
		for i := 2; i < len(m); i += 2 {
			if m[i] < 0 {
				continue
			}
			if in, ok := replace(string(text[m[i]:m[i+1]])); ok {
				out.Write(text[at:m[i]])
				out.WriteString(in)
				at, changed = m[i+1], true
			}
		}
		out.Write(text[at:m[1]])
		return out.String(), changed
	})
}

// hostPatterns match the places where Go's errors contain host or account names. Each capture
// group is one name.
var hostPatterns = []func() *regexp.Regexp{
	lazyregexp.New(`\blookup ([^\s":]+)(?:: | on )`),                               // net.DNSError
	lazyregexp.New(`\baddress ([^\s":]+): (?:missing port|too many)`),              // net.AddrError
	lazyregexp.New(`://(?:([^\s/"@]+)@)?([^\s/":?#\[\]]+)`),                        // url.Error
	lazyregexp.New(`\bvalid for (.+), not ([^\s":]+)`),                             // x509.HostnameError
	lazyregexp.New(`\bwanted to match ([^\s":]+)`),                                 // x509.HostnameError
	lazyregexp.New(`\binvalid (?:[A-Z]+ address|port): ([^\s":]+)`),                // net.ParseError
	lazyregexp.New(`\bunknown (?:user|group|userid|groupid) ([^\s":]+)`),           // os/user
	lazyregexp.New(`([\w.+-]+@[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)*\.[A-Za-z]{2,})\b`), // mail, and accounts written like it
	lazyregexp.New(`\b([A-Za-z0-9-]+\.local)\b`),
}

// redactHosts replaces host names. It leaves IP addresses to redactAddresses.
func (r *Redactor) redactHosts(text []byte) []byte {
	for _, p := range hostPatterns {
		text = replaceGroups(text, p(), func(s string) (string, bool) {
			if _, err := netip.ParseAddr(s); err == nil || s == "localhost" {
				return "", false
			}
			return r.placeholder("host", strings.TrimSuffix(s, ".")), true
		})
	}
	return text
}

var (
	// colonRun matches text that may contain an IPv6 or MAC address.
	colonRun   = lazyregexp.New(`[0-9a-fA-F.:]*:[0-9a-fA-F.:]*:[0-9a-fA-F.:]*(?:%(?:25)?[0-9A-Za-z._-]+)?`)
	macAddress = lazyregexp.New(`^(?:[0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}$`)
	dotted     = lazyregexp.New(`[0-9]+(?:\.[0-9]+){3,}`)
	arpa       = lazyregexp.New(`(?i)(?:[0-9a-f]\.){16,32}ip6\.arpa`)
)

// redactAddresses replaces IP and MAC addresses, whatever surrounds them.
func (r *Redactor) redactAddresses(text []byte) []byte {
	text = replaceMatches(text, arpa(), func(m []int) (string, bool) { return r.placeholder("address", string(text[m[0]:m[1]])), true })
	text = replaceMatches(text, colonRun(), func(m []int) (string, bool) { return r.redactColonRun(string(text[m[0]:m[1]])) })
	return replaceMatches(text, dotted(), func(m []int) (string, bool) {
		parts := strings.Split(string(text[m[0]:m[1]]), ".")
		a, err := netip.ParseAddr(strings.Join(parts[:4], "."))
		if err != nil {
			return "", false
		}
		return strings.Join(append([]string{r.addrPlaceholder(a)}, parts[4:]...), "."), true
	})
}

// redactColonRun replaces the MAC or IPv6 address in a match of colonRun. At either end, the
// match may include more than the address: a colon that is punctuation, a port, or a word that
// consists of the letters a to f.
func (r *Redactor) redactColonRun(run string) (string, bool) {
	address, _, _ := strings.Cut(run, "%")
	if macAddress().MatchString(address) {
		return r.placeholder("address", address), true
	}
	address = strings.TrimRight(address, ".")
	begin, end := strings.IndexByte(address, ':')+1, strings.LastIndexByte(address, ':')
	for _, c := range [][2]int{{0, len(address)}, {0, end}, {begin, len(address)}, {begin, max(begin, end)}} {
		if a, err := netip.ParseAddr(address[c[0]:c[1]]); err == nil && a.Is6() {
			return address[:c[0]] + r.addrPlaceholder(a) + address[c[1]:], true
		}
	}
	return "", false
}

// addrPlaceholder returns the placeholder of an address. Loopback and unspecified addresses are
// kept, since they identify no machine.
func (r *Redactor) addrPlaceholder(a netip.Addr) string {
	a = a.WithZone("").Unmap()
	if a.IsLoopback() || a.IsUnspecified() {
		return a.String()
	}
	return r.placeholder("address", a.String())
}
