package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"outrider/node/config"
)

// checkPorts tries to bind every configured port. A port that the running node holds is not a
// finding.
func checkPorts(_ context.Context, e Env) (out []Finding) {
	if len(e.Mistakes) > 0 {
		return nil
	}
	own := localAddrs()
	var reported []netip.Addr
	for _, f := range e.Config.Check() {
		p := f.Port
		switch {
		case f.Busy && e.Running.PID != 0 && (f.Owner.PID == 0 || f.Owner.PID == e.Running.PID):
		case f.Busy:
			owner := "another program (run `outrider doctor` as root for its name)"
			if f.Owner.Name != "" {
				owner = fmt.Sprintf("%s, process %d", f.Owner.Name, f.Owner.PID)
			}
			out = append(out, found("port-busy", "port", portName(p), "use", p.Use, "owner", owner, "key", p.Key))
		case len(own) > 0 && !p.Addr.IsUnspecified() && !slices.Contains(own, p.Addr.Unmap()):
			if !slices.Contains(reported, p.Addr) { // once for udp and tcp
				reported = append(reported, p.Addr)
				out = append(out, found("address-missing", "address", p.Addr.String(), "use", p.Name, "key", p.Key))
			}
		default:
			out = append(out, found("port-refused", "port", portName(p), "use", p.Use, "why", f.Message, "key", p.Key))
		}
	}
	return out
}

func portName(p config.Port) string { return fmt.Sprintf("%d/%s", p.Port, p.Proto) }

// localAddrs lists this machine's addresses.
func localAddrs() (out []netip.Addr) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			if ip, ok := netip.AddrFromSlice(n.IP); ok {
				out = append(out, ip.Unmap())
			}
		}
	}
	return out
}

// externalAddrs lists the addresses at which other machines may reach this one.
func externalAddrs() (out []netip.Addr) {
	for _, a := range localAddrs() {
		if !a.IsLoopback() && !a.IsLinkLocalUnicast() {
			out = append(out, a)
		}
	}
	return out
}

// probeTimeout bounds each connection to a port of this machine.
var probeTimeout = 2 * time.Second

// checkPage checks the certificate of each TLS listener of the web app.
func checkPage(ctx context.Context, e Env) (out []Finding) {
	if !e.Running.Answers || len(e.Mistakes) > 0 {
		return nil
	}
	for _, l := range e.Config.Page.Listeners() {
		if l.TLS && l.Addr.Port() != 0 {
			out = append(out, checkCertificate(ctx, e, l.Addr)...)
		}
	}
	return out
}

// checkCertificate checks that the listener at listenAddr answers, and that its certificate has
// not expired and names the machine's addresses.
func checkCertificate(ctx context.Context, e Env, listenAddr netip.AddrPort) (out []Finding) {
	to := listenAddr
	if listenAddr.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), listenAddr.Port())
	}
	cert, err := handshake(ctx, to.String(), "")
	if err != nil {
		return []Finding{found("page-silent", "address", listenAddr.String(), "why", errnoText(err))}
	}
	if e.Now().After(cert.NotAfter) {
		out = append(out, found("page-certificate-expired", "address", listenAddr.String(), "end", cert.NotAfter.Local().Format("2006-01-02 15:04")))
	}
	want := []netip.Addr{listenAddr.Addr()}
	if listenAddr.Addr().IsUnspecified() {
		want = slices.DeleteFunc(externalAddrs(), func(a netip.Addr) bool { return a.Is4() != listenAddr.Addr().Is4() })
	}
	if missing := unnamed(ctx, cert, listenAddr.Port(), want); len(missing) > 0 {
		out = append(out, found("page-certificate-address", "address", listenAddr.String(), "missing", join(missing)))
	}
	return out
}

// unnamed returns the addresses for which the web app shows no fitting certificate. It asks at
// each address that cert lacks, because a node may name only the address that was dialled.
func unnamed(ctx context.Context, cert *x509.Certificate, port uint16, addrs []netip.Addr) (missing []string) {
	for _, a := range addrs {
		if cert.VerifyHostname(a.String()) == nil {
			continue
		}
		there, err := handshake(ctx, netip.AddrPortFrom(a, port).String(), "")
		if err != nil || there.VerifyHostname(a.String()) != nil {
			missing = append(missing, a.String())
		}
	}
	return missing
}

// handshake returns the certificate of the TLS server at addr. It does not verify the
// certificate, which is safe because no data is sent.
func handshake(ctx context.Context, addr, serverName string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	d := tls.Dialer{Config: &tls.Config{ServerName: serverName, InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}}
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	certs := c.(*tls.Conn).ConnectionState().PeerCertificates
	if len(certs) == 0 {
		return nil, errors.New("it shows no certificate")
	}
	return certs[0], nil
}

// checkFirewall traces a packet to each externally needed port through the firewall rules. If
// the rules cannot be read, it tries connections instead.
func checkFirewall(ctx context.Context, e Env) (out []Finding) {
	if len(e.Mistakes) > 0 {
		return nil
	}
	var ports []config.Port
	for _, p := range e.Config.Ports() {
		same := func(o config.Port) bool {
			return o.Port == p.Port && o.Proto == p.Proto && o.Addr.Is4() == p.Addr.Is4()
		}
		if p.Outside() && !e.Config.Rare(p) && p.Port != 0 && !slices.ContainsFunc(ports, same) {
			ports = append(ports, p)
		}
	}
	rules, err := readRules(ctx, e.Proc)
	if err != nil {
		return probeOwnPorts(ctx, e, ports)
	}
	for _, p := range ports {
		if rule, in := rules.drops(packet{proto: p.Proto, port: p.Port, v6: p.Addr.Is6()}); rule != "" {
			out = append(out, found("firewall-drops", "port", portName(p), "use", p.Use, "rule", rule+ruleOrigin(in, p), "cure", openPortFix(in, p)))
		}
	}
	return out
}

// ruleOrigin returns a suffix that says that a rule belongs to iptables-legacy or applies to
// IPv6, or "" if neither is so.
func ruleOrigin(in *chain, p config.Port) (out string) {
	if in.legacy {
		out = " of " + iptablesProgram(in)
	}
	if p.Addr.Is6() {
		out += ", for IPv6"
	}
	return out
}

// iptablesProgram returns the name of the program that changes a chain's rules.
func iptablesProgram(in *chain) string {
	name := "iptables"
	if in.Family == "ip6" {
		name = "ip6tables"
	}
	if in.legacy {
		name += "-legacy"
	}
	return name
}

// openPortFix returns the command that opens port p in the given chain, which is the one that
// drops the packet. An accept rule in another chain would not help, because a packet that one
// chain accepts can still be dropped by another.
func openPortFix(in *chain, p config.Port) string {
	if in.legacy || in.Family != "inet" && inboundHooks[in.Name] != "" { // upper-case chain names belong to iptables, even under nftables
		line := fmt.Sprintf("%s -I %s -p %s --dport %d -j ACCEPT", iptablesProgram(in), in.Name, p.Proto, p.Port)
		if in.Table != "filter" {
			line = strings.Replace(line, " -I", " -t "+in.Table+" -I", 1)
		}
		return "Let it in: " + line + " (and keep it: iptables-persistent, or your firewall's own file)."
	}
	return "Let it in: " + strings.Join(config.Firewall([]config.Port{p}), "; ") + " (with your own table and chain; before the rule that drops)."
}

// probeOwnPorts connects to this machine's TCP ports at an external address. Rules that match
// on the interface may treat such a connection differently, so a failure is a finding but
// success proves nothing.
func probeOwnPorts(ctx context.Context, e Env, ports []config.Port) (out []Finding) {
	addrs := externalAddrs()
	for _, p := range ports {
		to := p.Addr
		if to.IsUnspecified() {
			i := slices.IndexFunc(addrs, func(a netip.Addr) bool { return a.Is4() == to.Is4() })
			if i < 0 {
				continue
			}
			to = addrs[i]
		}
		if p.Proto != "tcp" {
			continue
		}
		if !canConnect(ctx, e, netip.AddrPortFrom(to, p.Port)) {
			out = append(out, found("firewall-loop", "port", portName(p), "use", p.Use))
		}
	}
	return out
}

// canConnect reports whether a connection to a local address succeeds, or cannot be tested. If
// nothing listens on the port, as is the case for the call port between calls, canConnect
// listens there briefly itself.
func canConnect(ctx context.Context, e Env, at netip.AddrPort) bool {
	if l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at)); err == nil {
		defer l.Close()
	} else if !e.Running.Answers {
		return true // checkPorts reports this
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", at.String())
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}
