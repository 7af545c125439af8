package pki

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/atak/depot"
)

// A client rejects a server certificate that has any name outside its CA's constraints. So the
// names that all server certificates share are recorded in this file when the first constrained
// CA certificate is made, and later settings do not change them.
const sharedNamesFile = "server.names"

// ConstrainedFor returns the CA as a client that dials host should get it: with the same key, and a
// certificate that is valid only for host, for this machine's addresses and for hosts, which are
// those given to TLSConfig.
//
// A host name or a forwarded address can lead to any address that the machine gets later. For such a
// host, only DNS names are constrained, and the client certificates that the result signs record the
// host: see [HostOf].
func (ca *CA) ConstrainedFor(host string, hosts []string) (*CA, error) {
	own, _ := net.InterfaceAddrs() // on error, only the named hosts are permitted
	return ca.constrainedFor(host, hosts, own)
}

func (ca *CA) constrainedFor(host string, hosts []string, own []net.Addr) (*CA, error) {
	shared, err := ca.server.recordNames(withoutInterfaces(hosts, own))
	if err != nil {
		return nil, err
	}
	// Without any DNS name or address, all of that type would be permitted.
	names := slices.Concat(addressesOf(own), shared, []string{host, "localhost", "127.0.0.1"})
	slices.Sort(names)
	names = slices.Compact(names)

	t := *ca.cert
	sum := sha256.Sum256(fmt.Append(nil, names))
	t.SerialNumber = new(big.Int).SetBytes(append(ca.cert.SerialNumber.Bytes()[:4], sum[:12]...)) // keeps the ID
	permit(&t, names)
	indirectHost := ""
	if !slices.Contains(addressesOf(own), host) {
		indirectHost = host
		t.PermittedIPRanges = nil
	}
	der, err := x509.CreateCertificate(rand.Reader, &t, &t, ca.key.Public(), ca.key)
	if err != nil {
		return nil, fmt.Errorf("atak: constrain CA: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("atak: constrain CA: %w", err)
	}
	return &CA{cert: cert, key: ca.key, server: ca.server, indirectHost: indirectHost}, nil
}

// permit adds addresses and host names to the name constraints of a CA certificate.
func permit(t *x509.Certificate, names []string) {
	for _, name := range names {
		switch ip := net.ParseIP(name); {
		case ip == nil:
			t.PermittedDNSDomains = append(t.PermittedDNSDomains, name)
		case ip.To4() != nil:
			t.PermittedIPRanges = append(t.PermittedIPRanges, &net.IPNet{IP: ip.To4(), Mask: net.CIDRMask(32, 32)})
		default:
			t.PermittedIPRanges = append(t.PermittedIPRanges, &net.IPNet{IP: ip, Mask: net.CIDRMask(128, 128)})
		}
	}
}

func addressesOf(own []net.Addr) (out []string) {
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok {
			out = append(out, n.IP.String())
		}
	}
	return out
}

// withoutInterfaces returns hosts without the machine's own addresses, except loopback.
func withoutInterfaces(hosts []string, own []net.Addr) []string {
	addresses := addressesOf(own)
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		ip := net.ParseIP(host)
		return !ip.IsLoopback() && slices.Contains(addresses, ip.String())
	})
}

// sharedNames returns the recorded names, or current if none are recorded.
func (s *serverCerts) sharedNames(current []string) (names []string, recorded bool) {
	file, err := os.ReadFile(s.namesPath())
	names, valid := parseNames(file)
	if err != nil || !valid {
		return slices.Clone(current), false
	}
	return names, true
}

// parseNames parses sharedNamesFile. It is valid if it has only IP addresses and host names.
func parseNames(file []byte) (names []string, valid bool) {
	names = strings.Fields(string(file))
	return names, !slices.ContainsFunc(names, func(name string) bool { return net.ParseIP(name) == nil && !isHostName(name) })
}

// recordNames records current unless names are recorded already, and returns the recorded names.
func (s *serverCerts) recordNames(current []string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	names, recorded := s.sharedNames(current)
	if recorded {
		return names, nil
	}
	return names, depot.WriteFile(s.namesPath(), []byte(strings.Join(names, "\n")+"\n"))
}

func (s *serverCerts) namesPath() string { return filepath.Join(filepath.Dir(s.path), sharedNamesFile) }
