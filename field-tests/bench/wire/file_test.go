package wire

import (
	"bytes"
	"context"
	"crypto/ed25519"
	crand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"outrider/field-tests/bench"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

// A line is an emulated radio, and the time that is measured on it.
type line struct {
	rate, loss float64
	length     time.Duration
}

// BenchmarkFileRadio sends a file that does not compress between two users over a
// half-duplex channel with 5 ms of delay that loses frames by chance, Ethernet headers
// and acknowledgements on the same air. The file would fill the line for two minutes
// (OUTRIDER_RADIO_SECONDS); what has not come in half as long again is not waited for.
// The same bytes go over plain TCP and over QUIC meanwhile, each on a line of its own.
//
//	goodput-%       bits of the file that came, of those that the line could carry
//	                from the call that sends it until it was complete
//	resent-%        of the sender's TCP segments
//	air-%           bytes of the file of all bytes on the air; a busy machine, on
//	                which the emulated line idles, does not change it
//	tcp-%, quic-%   the goodput of the others, from when they are connected
func BenchmarkFileRadio(b *testing.B) {
	length := 2 * time.Minute
	if text := os.Getenv("OUTRIDER_RADIO_SECONDS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			b.Fatalf("OUTRIDER_RADIO_SECONDS=%q: want a number from 1", text)
		}
		length = time.Duration(n) * time.Second
	}
	for _, rate := range []int{64_000, 256_000, 1_000_000} {
		b.Run(fmt.Sprintf("rate=%d", rate), func(b *testing.B) {
			for _, loss := range []int{0, 5, 20} {
				b.Run(fmt.Sprintf("loss=%d", loss), func(b *testing.B) {
					for b.Loop() {
						fileRadio(b, line{float64(rate), float64(loss) / 100, length})
					}
				})
			}
		})
	}
}

// world has the line at first fast and without loss, for who meets on it.
func (line) world(b *testing.B) *netns.World {
	return netns.New(b, linkemu.Scenario{
		Nodes: []string{"a", "b"},
		Nets:  []linkemu.Net{{Name: "air", Subnet: "10.76.0.0/24", Duplex: "half", DelayMS: 5, Rate: 10e6}},
	})
}

func (l line) narrow(w *netns.World) error {
	return w.Apply(linkemu.Change{Net: "air", Rate: &l.rate, Loss: &l.loss})
}

func (l line) goodput(bytes int64, since time.Time) float64 {
	return 100 * float64(bytes*8) / (l.rate * time.Since(since).Seconds())
}

func fileRadio(b *testing.B, l line) {
	ctx, cancel := context.WithTimeout(b.Context(), limit+2*l.length)
	defer cancel()
	world, profile := l.world(b), "wifi"
	if l.rate < 200e3 {
		profile = "radio"
	}
	p, err := bench.NewPair(ctx, profile, unicast(boxes(b, world, bench.Dir(b), bench.Binary(b))))
	if err != nil {
		b.Fatal(err)
	}
	defer p.Kill()
	must := func(errs ...error) {
		b.Helper()
		if err := errors.Join(errs...); err != nil {
			b.Fatalf("%v\na: %s\nb: %s", err, p.A.Tail(), p.B.Tail())
		}
	}
	must(p.Up(ctx))
	_, errA := p.A.API.Login(ctx, "alice", scenario.UserPassword)
	bob, errB := p.B.API.Login(ctx, "bob", scenario.UserPassword)
	must(errA, errB)
	must(known(ctx, p.A.API, bob.ID), deliver(ctx, p.A.API, bob.ID, "a file follows"))

	data := randomBytes(rand.NewChaCha8([32]byte{15}), int(l.rate/8*l.length.Seconds()))
	var others sync.WaitGroup
	var tcp, udp float64
	var errTCP, errUDP error
	worldTCP, worldUDP := l.world(b), l.world(b)
	others.Go(func() { tcp, errTCP = l.plain(ctx, worldTCP, data, overTCP) })
	others.Go(func() { udp, errUDP = l.plain(ctx, worldUDP, data, overQUIC) })
	defer others.Wait()

	must(l.narrow(world))
	air := func() int64 {
		a, _ := world.Bytes("a", "air")
		b, _ := world.Bytes("b", "air")
		return a + b
	}
	sent0, again0, err := segments(p.A.Pid())
	air0, start := air(), time.Now()
	m, errSend := p.A.API.SendFile(ctx, bob.ID, "noise.bin", bytes.NewReader(data))
	must(err, errSend)
	var came int64
	must(scenario.Poll(ctx, "the file", func() (bool, error) {
		inbox, err := p.B.API.Inbox(ctx)
		for _, got := range inbox {
			if m = got; got.File != nil {
				came = int64(len(data)) * int64(got.File.Have) / int64(got.File.Total)
				break
			}
		}
		return came == int64(len(data)) && m.File.Complete || time.Since(start) > l.length*3/2, err
	}))
	b.ReportMetric(l.goodput(came, start), "goodput-%")
	b.ReportMetric(100*float64(came)/float64(air()-air0), "air-%")
	sent, again, err := segments(p.A.Pid())
	must(err)
	b.ReportMetric(100*float64(again-again0)/float64(sent-sent0+again-again0), "resent-%")
	if m.File != nil && m.File.Complete {
		var got bytes.Buffer
		if must(p.B.API.File(ctx, m.ID, &got)); !bytes.Equal(got.Bytes(), data) {
			b.Fatal("another file came than was sent")
		}
	} else if l.loss == 0 {
		b.Errorf("%d of %d bytes came over a line without loss", came, len(data))
	}
	others.Wait()
	must(errTCP, errUDP)
	b.ReportMetric(tcp, "tcp-%")
	b.ReportMetric(udp, "quic-%")
}

// segments is what TCP has sent, and sent again, in the namespace of a process.
func segments(pid int) (sent, again int64, err error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/snmp", pid))
	var names []string
	counts := map[string]int64{}
	for row := range strings.Lines(string(raw)) {
		if f := strings.Fields(row); f[0] == "Tcp:" && names == nil {
			names = f
		} else if f[0] == "Tcp:" {
			for i, name := range names {
				counts[name], _ = strconv.ParseInt(f[i], 10, 64) // the first is no number
			}
		}
	}
	return counts["OutSegs"], counts["RetransSegs"], err
}

// A transport connects a to b until ctx ends.
type transport func(ctx context.Context, w *netns.World) (from io.Writer, to io.Reader, err error)

// plain returns the goodput of a transport.
func (l line) plain(ctx context.Context, w *netns.World, data []byte, connect transport) (float64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from, to, err := connect(ctx, w)
	if err = errors.Join(err, l.narrow(w)); err != nil {
		return 0, err
	}
	start := time.Now()
	defer time.AfterFunc(l.length*3/2, cancel).Stop()
	go func() { _, _ = from.Write(data) }() // what fails shows in what comes
	n, err := io.CopyN(io.Discard, to, int64(len(data)))
	if ctx.Err() != nil {
		err = nil
	}
	return l.goodput(n, start), err
}

func overTCP(ctx context.Context, w *netns.World) (io.Writer, io.Reader, error) {
	ln, err := w.Node("b").Listen("tcp", w.Addr("b", "air").String()+":0")
	if err != nil {
		return nil, nil, err
	}
	defer ln.Close()
	from, err := w.Node("a").Dial(ctx, "tcp", ln.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { from.Close() })
	to, err := ln.Accept()
	if err == nil {
		context.AfterFunc(ctx, func() { to.Close() })
	}
	return from, to, err
}

func overQUIC(ctx context.Context, w *netns.World) (io.Writer, io.Reader, error) {
	var ends [2]net.PacketConn
	for i, name := range []string{"a", "b"} {
		c, err := w.Node(name).ListenPacket("udp", w.Addr(name, "air").String()+":0")
		if err != nil {
			return nil, nil, err
		}
		ends[i] = c
		context.AfterFunc(ctx, func() { c.Close() })
	}
	tlsConf, err := selfSigned()
	if err != nil {
		return nil, nil, err
	}
	conf := &quic.Config{MaxIdleTimeout: limit}
	ln, err := quic.Listen(ends[1], tlsConf, conf)
	if err != nil {
		return nil, nil, err
	}
	a, err := quic.Dial(ctx, ends[0], ends[1].LocalAddr(), tlsConf, conf)
	if err != nil {
		return nil, nil, err
	}
	from, err := a.OpenUniStream()
	if err == nil {
		_, err = from.Write([]byte{0}) // a stream is announced by its first byte
	}
	if err != nil {
		return nil, nil, err
	}
	b, err := ln.Accept(ctx)
	if err != nil {
		return nil, nil, err
	}
	to, err := b.AcceptUniStream(ctx)
	return from, to, err
}

// selfSigned is a configuration for both ends.
func selfSigned() (*tls.Config, error) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	form := &x509.Certificate{DNSNames: []string{"b"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(crand.Reader, form, form, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, RootCAs: roots, ServerName: "b", NextProtos: []string{"plain"},
	}, nil
}
