package lockedpage

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"
)

type dialledAt struct {
	net.Conn
	ip string
}

func (c dialledAt) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 7443} }

func TestAClientGetsTheCertificateOfTheAddressThatItDialled(t *testing.T) {
	addresses := []string{"10.77.31.4", "10.89.76.1", "fd00::7"}
	var certs []tls.Certificate
	for _, ip := range addresses {
		certs = append(certs, tls.Certificate{Leaf: &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}}})
	}
	for i, ip := range addresses {
		if got, err := chooseFrom(certs)(&tls.ClientHelloInfo{Conn: dialledAt{ip: ip}}); err != nil || got != &certs[i] {
			t.Errorf("at %s: got the certificate for %v, %v", ip, got.Leaf.IPAddresses, err)
		}
	}
}
