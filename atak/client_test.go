package atak

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/field-tests/tier"
)

const maxQueue, deafTime = stream.MaxQueue, stream.DeafTime

var listen, parseMessage = stream.Listen, stream.Parse

// Who closes a client that takes nothing may have to wait to count it, and must not hold
// the client's lock meanwhile.
func TestClientThatTakesNothingLocksNobodyOut(t *testing.T) {
	near, far := net.Pipe()
	srv := &Server{environment: environment{cfg: Config{Now: time.Now}, log: slog.New(slog.DiscardHandler)}}
	c := newClient(&userSession{env: &srv.environment, clients: new(clientSet)}, near)
	srv.statusMu.Lock()
	filled := make(chan struct{})
	go func() {
		defer close(filled)
		for range maxQueue + 1 {
			c.put(stream.Pack(cot.Event{}))
		}
	}()
	if _, err := far.Read(make([]byte, 1)); err == nil {
		t.Error("the client is not closed")
	}
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		c.heardAt()
	}()
	select {
	case <-asked:
	case <-time.After(patience):
		t.Error("a client that is being closed does not answer")
	}
	srv.statusMu.Unlock()
	<-filled
	<-asked
	if n := srv.Stats().Overflow; n != 1 {
		t.Errorf("%d clients took nothing", n)
	}
}

// dialFrom connects from an address of loopback, reads nothing by itself, and says
// which device it is.
func (n *node) dialFrom(host byte, cert tls.Certificate) (*tls.Conn, *tak.Reader) {
	n.t.Helper()
	addr, _ := n.srv.Addrs()
	conn, err := tls.DialWithDialer(&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}, "tcp", addr.String(), n.tls(cert))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { conn.NetConn().Close() })
	ping := made("ANDROID-aa-ping", stream.TypePing, "m-g", time.Minute)
	if _, err := conn.Write(ping.XML()); err != nil {
		n.t.Fatal(err)
	}
	r := stream.Patient(conn, patience)
	for n.next(r).Type != stream.TypePong {
	}
	return conn, r
}

func (n *node) next(r *tak.Reader) cot.Event {
	n.t.Helper()
	m, err := r.Next()
	if err != nil {
		n.t.Fatal(err)
	}
	e, _, err := stream.Parse(m)
	if err != nil {
		n.t.Fatal(err)
	}
	return e
}

// A phone at the edge of its network comes back from ever new addresses and closes
// nothing. It is never locked out, however fast it does so.
func TestNewestConnectionOfADeviceReplacesTheOlder(t *testing.T) {
	n := world(t, "alpha")[0]
	cert, _ := n.enrol()
	other := n.device("ANDROID-aa", "alpha") // the same uid by another certificate proves nothing
	const times = 3 * MaxUserClients
	for i := range byte(times) {
		n.dialFrom(2+i, cert)
	}
	n.eventually("one stream of each certificate", func(st Stats) bool { return st.Clients == 2 })
	other.quiet("an end", func(cot.Event) bool { return false })
	if got := n.srv.Losses().Of(stream.Connection, stream.Replaced); got != times-1 {
		t.Errorf("%v", n.srv.Losses().All())
	}
	for range times {
		n.dialFrom(1, cert)
	}
	n.eventually("two streams of one address", func(st Stats) bool { return st.Clients == 3 })
}

// quickCertificate has a key that signs faster than RSA.
func (n *node) quickCertificate() tls.Certificate {
	public, key, _ := ed25519.GenerateKey(nil)
	cred, _ := NewCredential(n.user.self.ID)
	cert, err := n.ca.Sign(cred, public)
	if err != nil {
		n.t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key}
}

func TestAThousandConnectionsLeaveNothingBehind(t *testing.T) {
	tier.Slow(t)
	n := world(t, "alpha")[0]
	cert := n.quickCertificate()
	files := func() int { list, _ := os.ReadDir("/proc/self/fd"); return len(list) }
	before := files()
	for i := range 1000 {
		conn, _ := n.dialFrom(byte(2+i%8), cert)
		conn.Close()
	}
	n.eventually("all to be closed", func(st Stats) bool { return st.Clients == 0 && files() <= before })
	if n.srv.Losses().Of(stream.Connection, stream.TooMany) > 0 {
		t.Errorf("%v", n.srv.Losses().All())
	}
}

// Over a real socket: who stops reading loses positions, hears of it, and gets every chat.
func TestStalledClientGetsEveryChat(t *testing.T) {
	n := world(t, "alpha")[0]
	cert, _ := n.enrol()
	_, r := n.dialFrom(2, cert)
	n.srv.mu.Lock()
	c := n.srv.sessions[n.user.self.ID].clients.all()[0]
	n.srv.mu.Unlock()
	chats := 0
	for ; n.srv.Losses().Of(stream.Position, stream.Slow) == 0 || chats < 20; chats++ {
		for i := range 1000 {
			c.send(made(fmt.Sprint("plane-", i%50), "a-n-A", "m-f", time.Minute))
		}
		c.tell(fmt.Sprint("text ", chats))
	}
	for got, told := 0, false; got < chats || !told; {
		switch e := n.next(r); {
		case e.Type != "b-t-f":
		case strings.Contains(e.Find("remarks").Text, "too slow"):
			told = true
		case e.Find("remarks").Text != fmt.Sprint("text ", got):
			t.Fatalf("%q came as number %d", e.Find("remarks").Text, got)
		default:
			got++
		}
	}
}

func TestWhoIsTurnedAwayHearsWhy(t *testing.T) {
	n := world(t, "alpha")[0]
	cert, _ := n.enrol()
	junk := n.connect("ANDROID-j", "alpha", cert)
	junk.raw([]byte(`<event uid="x" type="b-t-f" how="h"><point lat="none" lon="0"/></event>`))
	junk.raw(bytes.Repeat([]byte("j"), 100<<10))
	junk.waitText("The connection was ended")
	junk.waitEnd()
	n.eventually("it to be gone", func(st Stats) bool { return st.Clients == 0 })
	for i := range MaxUserClients {
		n.connect("", "", cert)
		n.eventually("it to be there", func(st Stats) bool { return st.Clients == i+1 })
	}
	n.connect("", "", cert).waitText("Close one of them")
	if got, want := fmt.Sprint(n.srv.Losses().All()), "[{chat malformed 1} {connection malformed 1} {connection too_many 1}]"; got != want {
		t.Errorf("counted %s", got)
	}
}

// Each refusal has its notice. Those about one thing that a machine repeats are one line on
// a device; what a person does has a line each time.
func TestEachRefusalIsTold(t *testing.T) {
	n := world(t, "alpha")[0]
	a := n.device("ANDROID-aa", "alpha")
	second := made("ANDROID-other", "a-f-G-U-C", "m-g", time.Minute, cot.E("takv"))
	broken := func(how string) []byte {
		return bytes.Replace(new(made("x", "a-h-G", how, time.Minute)).XML(), []byte(`lat="0"`), []byte(`lat="91"`), 1)
	}
	for _, c := range []struct {
		event []byte
		text  string
		lines int
	}{
		{new(made("x", "y-z", "m-g", time.Minute)).XML(), "y-z are not carried", 1},
		{new(made("x", "t-k", "h-e", time.Minute)).XML(), "t-k are not carried", 3},
		{second.XML(), "speaks for several", 1},
		{broken("m-g"), "refused and not sent", 1},
		{broken("h-g-i-g-o"), "refused and not sent", 3},
	} {
		ids := map[string]bool{}
		for range 3 {
			a.raw(c.event)
			ids[a.chatWith(c.text).Attr("messageId")] = true
		}
		if len(ids) != c.lines {
			t.Errorf("%s: %d lines, want %d", c.text, len(ids), c.lines)
		}
	}
}

func TestWithdrawalBreaksOffAnUpload(t *testing.T) {
	n := world(t, "alpha")[0]
	cert, cred := n.enrol()
	_, files := n.srv.Addrs()
	conn, err := tls.Dial("tcp", files.String(), n.tls(cert))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "POST /Marti/sync/upload?name=a.zip HTTP/1.1\r\nHost: node\r\nContent-Length: 1000\r\n\r\nPK")
	n.eventually("the upload to begin", func(st Stats) bool { return st.Users == 1 })
	n.srv.Withdraw(cred.User, cred.Serial)
	_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.ReadAll(conn); os.IsTimeout(err) {
		t.Error("the upload goes on")
	}
}

// ATAK leaves out ECDHE when it transfers files.
func TestTLS12WithTheCiphersOfClients(t *testing.T) {
	n := world(t, "alpha")[0]
	n.stop()
	n.cfg.TLS12 = true
	n.start()
	_, files := n.srv.Addrs()
	conf := n.tls(n.quickCertificate())
	conf.MaxVersion = tls.VersionTLS12
	const best, noECDHE, broken = tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_RSA_WITH_3DES_EDE_CBC_SHA
	for want, offered := range map[uint16][]uint16{best: {noECDHE, best}, noECDHE: {noECDHE}, 0: {broken}} {
		var got uint16
		conf.CipherSuites = offered
		if conn, err := tls.Dial("tcp", files.String(), conf); err == nil {
			got = conn.ConnectionState().CipherSuite
			conn.Close()
		}
		if got != want {
			t.Errorf("of %x it takes %x", offered, got)
		}
	}
	n.eventually("the last to count as old, not as a bad certificate", func(st Stats) bool { return st.OldTLS == 1 })
}
