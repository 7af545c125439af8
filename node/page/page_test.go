package page

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/pageca"
	"outrider/store/keep"
)

// A node has a folder, a key and a network.
type node struct {
	t      *testing.T
	folder string
	key    identity.PrivateKey
	secret identity.NetworkSecret
}

var network = identity.NetworkID{7}

func newNode(t *testing.T) *node {
	t.Helper()
	key, err := identity.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t, t.TempDir(), key, identity.NetworkSecret{Generation: 1, Secret: [32]byte{1}}}
	if err := Found(n.folder, n.key); err != nil {
		t.Fatal(err)
	}
	return n
}

// before makes it a node that devices knew before nodes had keys of their own.
func (n *node) before() *node {
	n.t.Helper()
	if err := keep.Remove(filepath.Join(n.folder, FileName)); err != nil {
		n.t.Fatal(err)
	}
	return n
}

// page is the node's page after a start.
func (n *node) page(listen ...string) *Page {
	c := config.Default()
	c.Page.Listen, c.Page.MDNS = listen, false
	return New(Deps{
		Folder: n.folder, Shelf: keep.NewShelf(n.folder, filepath.Join(n.folder, "damaged")), Key: n.key, Settings: c, Now: time.Now,
		Network: func() (identity.NetworkID, identity.NetworkSecret, bool) { return network, n.secret, true },
	})
}

const outside = "0.0.0.0:0" // TLS, on free ports

// fromBefore is the authority that devices of the released version have.
func (n *node) fromBefore() *pageca.CA {
	n.t.Helper()
	ca, err := pageca.New(n.secret.PageCASeed(), network.Short()+"-1")
	if err != nil {
		n.t.Fatal(err)
	}
	return ca
}

// own is the authority that the node hands out once it has the address pageHost.
func own(t *testing.T, p *Page) *pageca.CA {
	t.Helper()
	p.cas.cover(netip.MustParseAddr(pageHost))
	k, _, _, _, err := p.cas.state()
	if err != nil {
		t.Fatal(err)
	}
	return k.CA()
}

// trusted reports whether a device with an authority opens a port of the page.
func trusted(t *testing.T, p *Page, at port, ca *pageca.CA) bool {
	t.Helper()
	return trustedAt(t, p, at, pageHost, ca)
}

const pageHost = "192.168.7.1"

func trustedAt(t *testing.T, p *Page, at port, host string, ca *pageca.CA) bool {
	t.Helper()
	cert, err := p.TLS(at).GetCertificate(&tls.ClientHelloInfo{Conn: &connTo{addr: &net.TCPAddr{IP: net.ParseIP(host)}}})
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.PEM())
	_, err = cert.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
	return err == nil
}

type connTo struct {
	net.Conn
	addr net.Addr
}

func (c *connTo) LocalAddr() net.Addr { return c.addr }

// TestP02OnlyThisNodeIsItsPage: another node of the network cannot pose as this
// one, and the key stays what it is over restarts, copies and damage.
func TestP02OnlyThisNodeIsItsPage(t *testing.T) {
	n, other := newNode(t), newNode(t)
	p := n.page(outside)
	ca := own(t, p)
	if !trusted(t, p, first, ca) || trusted(t, p, first, n.fromBefore()) || trusted(t, other.page(outside), first, ca) {
		t.Error("the page is vouched for by somebody else than its node")
	}
	if info, err := p.Page(t.Context()); err != nil || info.NetworkCA != nil || info.CA.Fingerprint != ca.Fingerprint() || p.OldDevice(request(false)) {
		t.Errorf("%+v %v", info, err)
	}
	path := filepath.Join(n.folder, FileName)
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)/2] ^= 1
	info, err := os.Stat(path)
	if err := errors.Join(err, os.WriteFile(path, raw, 0o600), os.Chtimes(path, info.ModTime(), info.ModTime())); err != nil {
		t.Fatal(err)
	}
	if again := own(t, n.page(outside)); !bytes.Equal(again.DER(), ca.DER()) {
		t.Error("after damage and a restart devices have to install another certificate")
	}
	// The file alone, without the node's key, gives nothing.
	n.key = other.key
	if thief := own(t, n.page(outside)); thief.Fingerprint() == ca.Fingerprint() {
		t.Error("the key is in the clear")
	}
}

func request(beside bool) *http.Request {
	r := httptest.NewRequest("GET", "https://192.168.7.1:7443/v1/status", nil)
	if beside {
		r = r.WithContext(withSecondPort(r.Context()))
	}
	return r
}

// TestP02DevicesFromBefore: they keep working, are told, and are let go of when
// there are none any more. Devices with the node's own certificate have a port.
func TestP02DevicesFromBefore(t *testing.T) {
	n := newNode(t).before()
	p := n.page(outside)
	old, ca := n.fromBefore(), own(t, p)
	works := func(when string, oldToo bool) {
		t.Helper()
		if trusted(t, p, first, old) != oldToo || trusted(t, p, first, ca) == oldToo || !trusted(t, p, second, ca) || trusted(t, p, second, old) {
			t.Errorf("%s: old devices on the first port %v, new ones on the first %v and the second %v", when, trusted(t, p, first, old), trusted(t, p, first, ca), trusted(t, p, second, ca))
		}
		if p.OldDevice(request(false)) != oldToo || p.OldDevice(request(true)) {
			t.Errorf("%s: the wrong devices are told", when)
		}
		if info, err := p.Page(t.Context()); err != nil || (info.NetworkCA != nil) != oldToo || info.CA.Fingerprint != ca.Fingerprint() {
			t.Errorf("%s: %+v %v", when, info, err)
		}
	}
	works("after the upgrade", true) // one was there, which counts
	p.cas.rec.Quiet = quietHours - 1
	p.cas.countHour()
	works("a month later", true)
	p.cas.countHour()
	if p.cas.countHour(); p.cas.rec.Quiet != 1 {
		t.Errorf("an hour without any counts as %d", p.cas.rec.Quiet)
	}
	p = n.page(outside)
	if p.cas.rec.Quiet != 1 {
		t.Error("a restart forgets the hours")
	}
	p.cas.rec.Quiet = quietHours - 1
	p.cas.countHour()
	works("when none has come for a month", false)
	p = n.page(outside)
	works("after the next start", false)
}

// TestP02TheCommandEndsAndBringsBack what devices from before need.
func TestP02TheCommandEndsAndBringsBack(t *testing.T) {
	n := newNode(t).before()
	p := n.page(outside)
	t.Cleanup(func() { p.secondPort.shut() })
	for _, on := range []bool{false, true} {
		if err := p.UseNetworkCA(t.Context(), on); err != nil {
			t.Fatal(err)
		}
		for _, p := range []*Page{p, n.page(outside)} {
			if trusted(t, p, first, n.fromBefore()) != on || !trusted(t, p, second, own(t, p)) {
				t.Errorf("on %v: old devices %v, new ones %v", on, trusted(t, p, first, n.fromBefore()), trusted(t, p, second, own(t, p)))
			}
		}
	}
	for range quietHours {
		p.cas.countHour()
	}
	if !trusted(t, p, first, n.fromBefore()) || p.OldDevice(request(false)) {
		t.Error("what an admin asked for ends by itself, or is complained about")
	}
}

// TestP02NetworkCAWhereAskedFor: a new node has it on another port than its own.
func TestP02NetworkCAWhereAskedFor(t *testing.T) {
	n := newNode(t)
	p := n.page(outside)
	if err := p.UseNetworkCA(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if ca := own(t, p); !trusted(t, p, first, ca) || !trusted(t, p, second, n.fromBefore()) || trusted(t, p, first, n.fromBefore()) || !p.secondPort.open() {
		t.Error("the wrong authority answers")
	}
	if err := p.UseNetworkCA(t.Context(), false); err != nil || p.secondPort.open() {
		t.Errorf("the second port is still open (%v)", err)
	}
}

// TestP02RevokedNodesEndIt: they know the key of the network's authority.
func TestP02RevokedNodesEndIt(t *testing.T) {
	n := newNode(t).before()
	p := n.page(outside)
	old := n.fromBefore()
	n.secret = identity.NetworkSecret{Generation: 2, Secret: [32]byte{2}}
	if trusted(t, p, first, old) || !trusted(t, p, first, own(t, p)) {
		t.Error("the page still answers under a key that was given away")
	}
}

// TestP02LostKey: without both copies there is a new key, and not that of the
// network.
func TestP02LostKey(t *testing.T) {
	n := newNode(t)
	before := own(t, n.page(outside))
	path := filepath.Join(n.folder, FileName)
	if err := errors.Join(os.WriteFile(path, []byte("x"), 0o600), os.WriteFile(path+keep.Ext, []byte("y"), 0o600)); err != nil {
		t.Fatal(err)
	}
	p := n.page(outside)
	if ca := own(t, p); ca.Fingerprint() == before.Fingerprint() || !trusted(t, p, first, ca) || trusted(t, p, first, n.fromBefore()) {
		t.Error("the lost key is not replaced by one of the node's own")
	}
}

// TestN04PublicAddressesAreNamed by the settings, or told about.
func TestN04PublicAddressesAreNamed(t *testing.T) {
	n := newNode(t)
	info, err := n.page("25.1.2.3").Page(t.Context())
	if err != nil || len(info.Uncovered) != 0 {
		t.Errorf("an address in page.listen: %v %v", info.Uncovered, err)
	}
	if ca := own(t, n.page(outside)); ca.VouchesFor(netip.MustParseAddr("25.1.2.3")) {
		t.Error("an address that no setting names is vouched for")
	}
}

func FuzzRecord(f *testing.F) {
	key := identity.PrivateKeyFromSeed([32]byte{1})
	good, err := newRecord().seal(key)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good, uint16(0), byte(0))
	f.Add([]byte(fileMagic), uint16(len(good)/2), byte(1))
	f.Fuzz(func(t *testing.T, raw []byte, at uint16, flip byte) {
		// Another process of the engine has sealed another record, as good as this one.
		if r, err := openRecord(raw, key); err == nil && len(r.Seed) != 32 {
			t.Errorf("%+v from %x", r, raw)
		}
		changed := bytes.Clone(good)
		changed[int(at)%len(good)] ^= flip
		if _, err := openRecord(changed, key); (err == nil) != (flip == 0) {
			t.Errorf("%x at %d of a record: %v", flip, int(at)%len(good), err)
		}
	})
}

// TestN04HandoutTells: why the CA cannot be handed out, and what to do.
func TestN04HandoutTells(t *testing.T) {
	p := newNode(t).page("127.0.0.1:0")
	err := p.OpenCA(t.Context(), time.Minute)
	var hint apierr.Hinted
	if !errors.Is(err, apierr.ErrConflict) || !errors.As(err, &hint) || !strings.Contains(hint.Hint(), "page.listen") {
		t.Errorf("alone: %v", err)
	}
	l, lerr := net.Listen("tcp", "127.0.0.1:0")
	if lerr != nil {
		t.Fatal(lerr)
	}
	defer l.Close()
	free, taken := netip.MustParseAddrPort("127.0.0.1:0"), netip.MustParseAddrPort(l.Addr().String())
	err = p.handout.openAt([]netip.AddrPort{free, taken}, time.Now().Add(time.Minute))
	if !errors.Is(err, apierr.ErrConflict) || !errors.As(err, &hint) || !strings.Contains(hint.Hint(), "page.ca_port") || p.handout.open() {
		t.Errorf("busy: %v", err)
	}
}

// TestN04HandoutEndsByItself: when its time is over, and when the node stops.
func TestN04HandoutEndsByItself(t *testing.T) {
	p := newNode(t).page("127.0.0.1:0")
	done := make(chan struct{})
	ctx := t.Context()
	go func() { defer close(done); p.handout.run(ctx) }()
	t.Cleanup(func() { <-done })
	at := []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}
	serves := func() error {
		l := p.handout.port()
		res, err := http.Get("http://" + netip.AddrPortFrom(at[0].Addr(), uint16(l)).String() + "/outrider-ca.pem")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != 200 {
			return errors.New(res.Status)
		}
		return nil
	}
	if err := p.handout.openAt(at, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	wait.NoError(t, "the hand-out", serves)
	if err := p.handout.openAt(at, time.Now().Add(time.Millisecond)); err != nil { // sooner than before
		t.Fatal(err)
	}
	wait.NoError(t, "its end", func() error {
		if p.handout.open() {
			return errors.New("it is open")
		}
		return nil
	})
	if err := p.handout.openAt(at, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	wait.NoError(t, "the hand-out again", serves)
	p.handout.shut()
	if err := serves(); err == nil {
		t.Error("it serves when shut")
	}
}
