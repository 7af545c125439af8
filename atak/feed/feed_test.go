package feed

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"outrider/atak/cot"
	"outrider/atak/relay"
	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/field-tests/wait"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestSpecs(t *testing.T) {
	s := must(Parse("udp://127.0.0.1?name=planes&group=Air+%26+Sea&rate=5&mesh=0&from=10.0.0.0/8"))
	want(t, "spec", fmt.Sprint(s.Listen, s.Rate, s.Mesh, s.Out, " ", s.Group), "127.0.0.1:8087 5 0 false Air & Sea")
	want(t, "heard", []bool{s.hears(&net.UDPAddr{IP: net.ParseIP("10.1.2.3")}), s.hears(&net.UDPAddr{IP: net.ParseIP("192.0.2.1")})}, "[true false]")
	const named = "?name=a&group=G"
	for entry, says := range map[string]string{
		"": "begins with", "tls://0.0.0.0" + named: "and a port", "udp://239.2.3.1:6969" + named: "of this machine", "multicast://239.2.3.1" + named: "interface",
		"server://hq" + named: "host and port", "server://hq:8089" + named: "cert=", "tcp://127.0.0.1?group=G": "name=", "tcp://127.0.0.1?name=a": "group=",
		"tcp://127.0.0.1" + named + "&out=true": "each once", "tcp://127.0.0.1" + named + "&name=b": "each once", "tcp://127.0.0.1" + named + "&rate=5001": "1 to 5000",
		"tcp://127.0.0.1" + named + "&mesh=601": "0 to 600", "multicast://lan" + named + "&out=yes": "true or false", "udp://127.0.0.1" + named + "&from=x": "addresses",
	} {
		if _, err := Parse(entry); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", entry, err)
		}
	}
}

func FuzzSpec(f *testing.F) {
	f.Add("server://hq:8089?name=a&group=G&cert=c&trust=t&out=true&rate=3&pin=" + strings.Repeat("aB", 32))
	f.Fuzz(func(t *testing.T, entry string) {
		if s, err := Parse(entry); err == nil && (s.Rate < 1 || s.Name == "" || s.Out && s.Listen.IsValid()) {
			t.Errorf("%+v", s)
		}
	})
}

// 200 aircraft, each every second and always in the same order, for ten minutes.
func TestEveryTrackHasItsTurnWithinTheRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		f, _ := r.feed(t, "udp://127.0.0.1?rate=50&mesh=30")
		in := f.newIntake(r)
		running(t, in.run)
		const planes, seconds = 200, 600
		for s := range seconds {
			for i := range planes {
				in.take(job{Event: track(fmt.Sprint("plane", i))})
			}
			if s == 100 {
				in.take(job{Event: marker("crash")})
				in.take(job{Event: stream.Now("help", "b-a-o-tbl", time.Minute)})
			}
			if time.Sleep(time.Second); s == 103 && (!slices.Contains(r.lines("share"), "crash") || !slices.Contains(r.lines("share"), "help")) {
				t.Error("a marker or an alert waits behind the tracks")
			}
		}
		synctest.Wait()
		for verb, most := range map[string]int{"show": 50*seconds + 50, "share": 30*seconds/60 + meshBurst + 1} {
			if all := r.lines(verb); len(all) > most || len(all) < most*9/10 || len(slices.Compact(all)) <= planes {
				t.Errorf("%s: %d events of %d things, at most %d", verb, len(r.lines(verb)), len(slices.Compact(r.lines(verb))), most)
			}
		}
		r.change(func() {
			if span := r.shared[len(r.shared)-1].Span(); span < planes*2*time.Second {
				t.Errorf("a track ends after %v, before its next turn", span)
			}
		})
		before := len(r.lines("share"))
		time.Sleep(time.Hour)
		if n := len(r.lines("share")) - before; n > 30*int(leastSpan.Seconds())/60+1 {
			t.Errorf("%d tracks went into the mesh after their source had fallen silent", n)
		}
		want(t, "shown or counted", uint64(len(r.lines("show")))+f.Losses.Of(stream.Position, stream.Rate), fmt.Sprint(planes*seconds+1))
	})
}

func TestAFullLaneKeepsWhatIsSaidOnce(t *testing.T) {
	l := newLane(time.Second, 1)
	for i := range MaxTracks {
		l.put(job{Event: track(fmt.Sprint(i))}, false)
	}
	out, full := l.put(job{Event: marker("m")}, true)
	first, _ := l.take()
	want(t, "gave way", fmt.Sprintln(len(out), out[0].UID, full, first.UID), "1 1999 true m\n")
	out, _ = l.put(job{Event: track("large"), size: maxBytes + 1}, false)
	want(t, "too large", out[0].UID, "large")
}

func TestAlertsLeaveALaneFirst(t *testing.T) {
	l := newLane(time.Second, 1)
	alert := func(uid string) cot.Event { return stream.Now(uid, "b-a-o-tbl", time.Minute) }
	for _, e := range []cot.Event{track("t"), marker("m1"), alert("a1"), marker("m2"), alert("a2")} {
		l.put(job{Event: e}, !stream.IsPosition(&e))
	}
	want(t, "order", fmt.Sprint(l.order), "[a1 a2 m1 m2 t]")
}

// said reads up to a text of the node.
func said(t *testing.T, r *tak.Reader, part string) {
	t.Helper()
	for {
		m, err := r.Next()
		if err != nil {
			t.Fatalf("never told %q: %v", part, err)
		}
		if e, _, _ := stream.Parse(m); strings.Contains(textOf(&e), part) || e.Type == part {
			return
		}
	}
}

func send(conn net.Conn, events ...cot.Event) {
	for _, e := range events {
		must(conn.Write(e.XML()))
	}
}

func TestAConnectionIsToldWhatIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		f, _ := r.feed(t, "tcp://127.0.0.1?rate=5")
		in := f.newIntake(r)
		near, far := net.Pipe()
		running(t, in.run)
		running(t, func(ctx context.Context) { in.serve(ctx, near) })
		defer far.Close()
		told := stream.Patient(far, time.Minute)
		private, large := stream.Say("q", "Q", "1", "psst"), marker("large")
		private.Detail[0].Attrs = []cot.Attr{{Name: "id", Value: "OUTRIDER-bob"}}
		large.Detail = append(large.Detail, cot.E("image", "data", strings.Repeat("x", maxEvent)))
		for part, e := range map[string]cot.Event{
			"network's own": phone("OUTRIDER-bob"), "(chat): a feed takes only": private, "64 KiB": large, "takes tracks": stream.Now("f", "b-f-t-r", time.Minute), "has no uid": track(""),
			"(object): a feed takes only": stream.Now("m", "u-d-f", time.Minute, cot.E("marti").With(cot.E("dest", "callsign", "bob"))), stream.TypePong: stream.Now("p", stream.TypePing, time.Minute),
		} {
			send(far, e)
			said(t, told, part)
		}
		send(far, phone("OUTRIDER-bob"), phone("OUTRIDER-bob"), tagged(track("looped")))
		said(t, told, "network's own.")
		said(t, told, "network's own.")
		r.change(func() { r.closed = errOutside })
		send(far, stream.Say("q", "Q", "2", "hello"))
		said(t, told, "not a member")
		want(t, "carried", r.log, "[]")
		want(t, "counted", f.Losses.All(), "[{chat forbidden 1} {chat no_receiver 1} {file not_carried 1} {object no_receiver 1} {other too_large 1} {position forbidden 3} {position malformed 1}]")
	})
}

func FuzzDatagram(f *testing.F) {
	e := phone("q")
	f.Add(e.XML())
	f.Add(append([]byte{0xBF, 1, 0xBF}, e.Proto()...))
	f.Fuzz(func(t *testing.T, b []byte) {
		feed, n := new(room).feed(t, "udp://127.0.0.1?rate=1")
		in := feed.newIntake(n.room)
		if j, ok := in.datagram(b, &net.UDPAddr{}, nil); ok && in.admit(&j) && (j.Check() != nil || strings.HasPrefix(subjectUID(&j.Event), ourUID)) {
			t.Errorf("%+v", j)
		}
	})
}

func TestDatagramsOfBothForms(t *testing.T) {
	f, n := new(room).feed(t, "udp://127.0.0.1?rate=1")
	in, e := f.newIntake(n.room), phone("q")
	versions := []byte{0xBF, 1, 0xBF, 0x0A, 2, 0x08, 1}
	var got []string
	for _, b := range [][]byte{append(e.XML(), 0), append(versions[:3:3], e.Proto()...), append(versions, e.Proto()...), versions, []byte("encrypted")} {
		j, _ := in.datagram(b, &net.UDPAddr{}, nil)
		got = append(got, j.UID)
	}
	want(t, "read", fmt.Sprint(got, f.Losses.All()), "[q q q  ] [{other malformed 1}]")
}

// certificate is one that signs itself, or is signed by ca.
func certificate(use x509.ExtKeyUsage, ca *tls.Certificate) tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{use}, BasicConstraintsValid: true, IsCA: ca == nil}
	if ca == nil {
		c.Subject.CommonName, ca = "ca", &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, c, ca.Leaf, key.Public(), ca.PrivateKey))
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

func TestATAKServerIsJoined(t *testing.T) {
	ca, dir, pool := certificate(x509.ExtKeyUsageAny, nil), t.TempDir(), x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	own := certificate(x509.ExtKeyUsageClientAuth, &ca)
	for name, b := range map[string][]byte{
		"own.p12": must(pkcs12.LegacyDES.Encode(own.PrivateKey, own.Leaf, nil, "atakatak")), "ca.p12": must(pkcs12.LegacyDES.EncodeTrustStore([]*x509.Certificate{ca.Leaf}, "atakatak")),
	} {
		must(0, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
	// One server with two ports: TLS for the node, and a plain one for a client of its own.
	server, plain := new(relay.Relay), must(stream.Listen("127.0.0.1:0"))
	running(t, func(ctx context.Context) { _ = server.Serve(ctx, plain) })
	serve := func(addr string, cert tls.Certificate) (string, func()) {
		l := must(stream.Listen(addr))
		conf := &tls.Config{Certificates: []tls.Certificate{cert}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
		return l.Addr().String(), running(t, func(ctx context.Context) { _ = server.Serve(ctx, tls.NewListener(l, conf)) })
	}
	client := must(net.Dial("tcp", plain.Addr().String()))
	defer client.Close()
	heard := stream.Patient(client, time.Minute)
	send(client, phone("theirs"))
	r := &room{clear: true}
	join := func(addr string) *Feed {
		f, _ := r.feed(t, "server://"+addr+"?out=true&cert=own.p12&trust=ca.p12")
		f.Dir = dir
		return f
	}

	stranger := certificate(x509.ExtKeyUsageAny, nil)
	for _, cert := range []tls.Certificate{certificate(x509.ExtKeyUsageServerAuth, &stranger), own} {
		addr, _ := serve("127.0.0.1:0", cert)
		if _, err := join(addr).dial(t.Context()); err == nil || !strings.Contains(err.Error(), "x509") {
			t.Errorf("a stranger, or another client, passes for the server: %v", err)
		}
	}

	cert := certificate(x509.ExtKeyUsageServerAuth, &ca)
	addr, stop := serve("127.0.0.1:0", cert)
	f := join(addr)
	running(t, f.Run)
	wait.Until(t, "their position", func() bool { return len(r.lines("share")) > 0 })
	send(client, stream.Say("theirs", "HQ", "1", "report"))
	wait.Until(t, "their chat", func() bool { return len(r.lines("say")) > 0 })
	stop()
	wait.Until(t, "the loss to be noticed", func() bool { return f.Fault() != "" })
	r.says("OUTRIDER-bob", stream.Say("OUTRIDER-bob", "bob", "2", "all well"))
	serve(addr, cert)
	var got []string
	for !slices.Contains(got, "all well") {
		e, _, _ := stream.Parse(must(heard.Next()))
		if !strings.HasPrefix(e.Type, "t-x-") {
			got = append(got, textOf(&e))
		}
	}
	want(t, "their client got", got, "[all well]")
	want(t, "the group got", append(r.lines("share"), r.lines("say")...), "[theirs HQ: report]")
}
