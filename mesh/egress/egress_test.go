package egress

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
)

// What needs a second host is tested by capture, in field-tests/radios.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func blockAll(t *testing.T) {
	t.Cleanup(func() { must(t, Block(nil)) })
	must(t, Block(func(string) bool { return true }))
}

func listen(t *testing.T) net.Listener {
	l, err := Listen(t.Context(), net.ListenConfig{}, "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func TestLoopbackStaysOpen(t *testing.T) {
	before := listen(t)
	blockAll(t)
	for _, l := range []net.Listener{before, listen(t)} {
		c, err := Dialer(net.Dialer{}).Dial("tcp", l.Addr().String())
		must(t, err)
		accepted, err := l.Accept()
		must(t, err)
		blockAll(t)
		_, err = c.Write([]byte("here"))
		must(t, errors.Join(err, c.Close()))
		if got, err := io.ReadAll(accepted); string(got) != "here" {
			t.Errorf("%q, %v", got, err)
		}
		accepted.Close()
	}
}

func TestLocalForwardersAreNotAsked(t *testing.T) {
	server := listen(t).Addr().String()
	blockAll(t)
	_, proxy := ProxyDialer().Dial("tcp", server)
	_, dns := Dialer(net.Dialer{}).Resolver.Dial(t.Context(), "tcp", server)
	if !errors.Is(proxy, ErrSilent) || !errors.Is(dns, ErrSilent) {
		t.Errorf("proxy: %v; DNS: %v", proxy, dns)
	}
}

func TestKernelNamesTheRoute(t *testing.T) {
	if got := askKernel(netip.MustParseAddr("127.0.0.1")); got != loopbackIndex {
		t.Errorf("interface %d", got)
	}
}
