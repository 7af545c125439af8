package feed

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"outrider/atak/tak"
	"outrider/mesh/lazyregexp"
)

// A Way is a feed's transport.
type Way string

// The transports.
const (
	TLS         Way = "tls" // the node listens; a client certificate identifies the sender
	TCP         Way = "tcp"
	UDP         Way = "udp"
	Multicast   Way = "multicast"
	Server      Way = "server" // the node connects, with TLS
	PlainServer Way = "server-tcp"
)

// Limits and defaults of a Spec.
const (
	MaxFeeds    = 16
	DefaultRate = 100
	maxRate     = 5000
	maxMesh     = 600
)

// A Spec is one feed's entry in the settings. Its text form is TRANSPORT://ADDRESS?name=…&group=…
type Spec struct {
	Way       Way
	Name      string
	Group     string         // the group's title
	Listen    netip.AddrPort // tls, tcp, udp
	Interface string         // multicast
	Remote    string         // server: host and port

	Rate int          // events per second to this node's clients
	Mesh int          // tracks and objects per minute into the mesh; negative means a default for the node's links
	From netip.Prefix // the senders that are accepted; if not valid, all are
	Out  bool         // export the group's events

	Cert, Trust, PasswordFile string // server: PKCS#12 or PEM
	Pin                       string // server: SHA-256 of its public key, in hexadecimal; if empty, learnt at the first connection
}

var (
	namePattern      = lazyregexp.New(`^[a-z0-9][a-z0-9-]{0,31}$`)
	pinPattern       = lazyregexp.New(`^[0-9a-f]{64}$`)
	interfacePattern = lazyregexp.New(`^[A-Za-z0-9._-]{1,15}$`)
)

// Parse reads an entry of the settings.
func Parse(entry string) (Spec, error) {
	way, rest, _ := strings.Cut(entry, "://")
	where, query, _ := strings.Cut(rest, "?")
	s := Spec{Way: Way(way), Rate: DefaultRate, Mesh: -1}
	keys, err := s.place(where)
	if err != nil {
		return Spec{}, err
	}
	keys = append([]string{"name", "group", "rate", "mesh"}, keys...)
	values, err := url.ParseQuery(query)
	if err != nil {
		return Spec{}, errors.New("options after ? must be key=value, separated by &; write & % + ; in a value as %26 %25 %2B %3B")
	}
	for key, list := range values {
		if !slices.Contains(keys, key) || len(list) > 1 {
			return Spec{}, fmt.Errorf("%s takes, each once: %s", way, strings.Join(keys, ", "))
		}
	}
	for _, key := range keys {
		if values.Has(key) {
			if err := s.set(key, values.Get(key)); err != nil {
				return Spec{}, fmt.Errorf("%s: %w", key, err)
			}
		}
	}
	switch {
	case !namePattern().MatchString(s.Name):
		return Spec{}, errors.New("name= is needed: 1 to 32 lowercase letters, digits and hyphens")
	case strings.TrimSpace(s.Group) == "":
		return Spec{}, errors.New("group= is needed: the title of the group or room it is for")
	case s.Way == Server && (s.Cert == "" || s.Trust == ""):
		return Spec{}, errors.New("cert= and trust= are needed: the files that the server's admin gives a client")
	}
	return s, nil
}

// place parses the feed's address, and returns the option keys that are specific to its transport.
func (s *Spec) place(where string) (keys []string, err error) {
	switch s.Way {
	case TLS, TCP, UDP:
		if s.Way != TLS && !strings.Contains(where, ":") {
			where += ":" + strconv.Itoa(tak.PortPlain)
		}
		if s.Listen, err = netip.ParseAddrPort(where); err != nil || s.Listen.Addr().IsMulticast() {
			return nil, errors.New("it needs an IP address of this machine and a port, such as 127.0.0.1:8087")
		}
		return []string{"from"}, nil
	case Multicast:
		s.Interface = where
		if !interfacePattern().MatchString(where) || net.ParseIP(where) != nil {
			return nil, errors.New("it needs the name of an interface, such as multicast://wlan0")
		}
		return []string{"from", "out"}, nil
	case Server, PlainServer:
		host, port, _ := net.SplitHostPort(where)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" || strings.ContainsAny(host, "@/ ") {
			return nil, errors.New("it needs the server's host and port, such as 10.0.0.5:8089")
		}
		s.Remote = where
		if s.Way == PlainServer {
			return []string{"out"}, nil
		}
		return []string{"out", "cert", "trust", "password_file", "pin"}, nil
	}
	return nil, errors.New("it begins with tls://, tcp://, udp://, multicast://, server:// or server-tcp://")
}

func (s *Spec) set(key, value string) (err error) {
	number := func(low, high int) (int, error) {
		n, err := strconv.Atoi(value)
		if err != nil || n < low || n > high {
			return 0, fmt.Errorf("a number from %d to %d", low, high)
		}
		return n, nil
	}
	switch key {
	case "rate":
		s.Rate, err = number(1, maxRate)
	case "mesh":
		s.Mesh, err = number(0, maxMesh)
	case "from":
		if s.From, err = netip.ParsePrefix(value); err != nil {
			return errors.New("addresses such as 192.168.7.0/24 or 192.168.7.9/32")
		}
	case "pin":
		s.Pin = strings.ToLower(value)
		if !pinPattern().MatchString(s.Pin) {
			return errors.New("the SHA-256 of the server's public key, as 64 hexadecimal digits")
		}
	case "out":
		s.Out = value == "true"
		if !s.Out && value != "false" {
			return errors.New("true or false")
		}
	default:
		*map[string]*string{"name": &s.Name, "group": &s.Group, "cert": &s.Cert, "trust": &s.Trust, "password_file": &s.PasswordFile}[key] = value
	}
	return err
}

// hears reports whether the feed accepts a sender's address.
func (s Spec) hears(from net.Addr) bool {
	at, _ := netip.ParseAddrPort(from.String())
	return !s.From.IsValid() || s.From.Contains(at.Addr().Unmap().WithZone(""))
}
