package node

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"

	"outrider/field-tests/takclient"
	"outrider/field-tests/wait"
)

func TestTAKPackagesHaveAConstrainedCA(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "node.example", "198.51.100.7"} {
		t.Run(host, func(t *testing.T) { wantConstrainedCA(t, host) })
	}
}

func wantConstrainedCA(t *testing.T, host string) {
	h, _, _ := founded(t)
	r := up(t, h, withBridge(t))
	var id takclient.Identity
	wait.NoError(t, "a package", func() (err error) {
		code, pkg := r.post("/v1/atak/clients", `{"name":"`+aliceName+`","password":"`+alicePassword+`","host":"`+host+`"}`)
		if code != http.StatusCreated {
			return fmt.Errorf("%d %s", code, pkg)
		}
		id, err = takclient.Import(pkg)
		return err
	})
	stream, _ := r.cfg.ATAKAddrs()
	var ca *x509.Certificate
	wait.NoError(t, "a verified connection", func() error {
		conn, err := tls.Dial("tcp", stream.String(), &tls.Config{Certificates: []tls.Certificate{id.Cert}, RootCAs: id.CA})
		if err != nil {
			return err
		}
		defer conn.Close()
		ca = conn.ConnectionState().VerifiedChains[0][1]
		return nil
	})
	coversOther := func(n *net.IPNet) bool { return n.Contains(net.ParseIP("203.0.113.9")) }
	permitsOther := len(ca.PermittedIPRanges) == 0 || slices.ContainsFunc(ca.PermittedIPRanges, coversOther)
	if want := host != "127.0.0.1"; permitsOther != want {
		t.Errorf("the CA permits %v, want other addresses permitted = %t", ca.PermittedIPRanges, want)
	}
	if len(ca.PermittedDNSDomains) == 0 {
		t.Error("the CA permits all host names, want only the node's")
	}
	if err := r.down(); err != nil {
		t.Error(err)
	}
}
