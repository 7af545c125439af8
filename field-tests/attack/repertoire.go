package attack

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// An attackCase is one attack on one of the node's listeners, with the parameters of its test.
type attackCase struct {
	name     string
	listener string // name under which the node must report the attacker; "" if it cannot
	from     sourceFunc
	rate     int   // most operations a second
	hold     int   // connections kept open
	minRate  int64 // fewest operations a second for the result to count
	run      func(context.Context, *attackRun)
	extraMiB float64       // extra memory growth that is allowed, in MiB
	warmUp   time.Duration // run time before measuring, which uses up the node's burst allowance
}

// attackCases lists all attacks.
var attackCases = []attackCase{
	{"mesh/tcp silent, many addresses", "mesh", manyAddrs, 1000, 400, 50, onMesh(sendOnce(nil)), 0, 0},
	{"mesh/tcp flood, one address", "mesh", oneAddr, 2000, 0, 100, onMesh(sendOnce(nil)), 0, 0},
	{"mesh/tcp flood, many addresses", "mesh", manyAddrs, 2000, 0, 100, onMesh(sendOnce(nil)), 0, 0},
	{"mesh/tcp garbage", "mesh", manyAddrs, 1000, 50, 50, onMesh(sendOnce(garbage(64 << 10))), 0, 0},
	{"mesh/tcp slow negotiation", "mesh", manyAddrs, 500, 200, 25, onMesh(sendSlowly(noiseOpening)), 0, 0},
	{"mesh/tcp half a noise handshake", "mesh", manyAddrs, 1000, 200, 50, onMesh(sendOnce(append(noiseOpening[:len(noiseOpening):len(noiseOpening)], 0xff, 0xff, 1))), 0, 0},
	{"mesh/tcp half a yamux stream", "mesh", manyAddrs, 500, 100, 25, onMesh(behindNoise(multistreamMessage("/multistream/1.0.0", "/yamux/1.0.0"), yamuxFrame(yamuxData, yamuxSYN, 1, 100, nil))), 0, 0},
	{"mesh/tcp 4 GiB yamux frame", "mesh", manyAddrs, 500, 100, 25, onMesh(behindNoise(multistreamMessage("/multistream/1.0.0", "/yamux/1.0.0"), yamuxFrame(yamuxData, yamuxSYN, 1, 1<<32-1, garbage(1000)))), 0, 0},
	{"mesh/tcp half a hello", "mesh", manyAddrs, 500, 100, 25, onMesh(hello([]byte{200, 1, 0xa7})), 0, 0},
	{"mesh/tcp 4 GiB hello", "mesh", manyAddrs, 500, 100, 25, onMesh(hello(binary.AppendUvarint(nil, 1<<32-1))), 0, 0},
	{"mesh/tcp replayed", "mesh", manyAddrs, 500, 100, 25, replayStreams(func(t targets) string { return t.Mesh }), 0, 0},
	{"mesh/udp noise", "", manyAddrs, 300, 0, 2000, func(ctx context.Context, a *attackRun) { a.datagrams(ctx, a.Mesh, random(1000)) }, 0, 0},
	{"mesh/udp first packets", "", manyAddrs, 100, 0, 1000, func(ctx context.Context, a *attackRun) { a.datagrams(ctx, a.Mesh, quicInitial) }, 0, 0},
	{"mesh/udp replayed", "", manyAddrs, 100, 0, 1000, func(ctx context.Context, a *attackRun) { a.datagrams(ctx, a.Mesh, replayed(a.Datagrams[a.Mesh])) }, 0, 0},
	{"gossip/tcp silent, many addresses", "gossip/tcp", manyAddrs, 1000, 400, 50, onGossip(sendOnce(nil)), 0, 0},
	{"gossip/tcp flood, one address", "gossip/tcp", oneAddr, 2000, 0, 100, onGossip(sendOnce(nil)), 0, 0},
	{"gossip/tcp 4 GiB", "gossip/tcp", manyAddrs, 1000, 50, 50, onGossip(sendOnce(append([]byte("OGS2\xff\xff\xff\xff"), garbage(64<<10)...))), 0, 0},
	{"gossip/tcp slow preamble", "gossip/tcp", manyAddrs, 500, 200, 25, onGossip(sendSlowly(append([]byte("OGS2\x00\x00\x20\x00"), garbage(8192)...))), 0, 0},
	{"gossip/tcp replayed", "gossip/tcp", manyAddrs, 1000, 100, 50, replayStreams(func(t targets) string { return t.Gossip }), 0, 0},
	{"gossip/udp noise", "gossip/udp", manyAddrs, 300, 0, 2000, func(ctx context.Context, a *attackRun) { a.datagrams(ctx, a.Gossip, random(200)) }, 0, 0},
	{"gossip/udp replayed", "gossip/udp", manyAddrs, 100, 0, 1000, func(ctx context.Context, a *attackRun) {
		a.datagrams(ctx, a.Gossip, replayed(a.Datagrams[a.Gossip]))
	}, 0, 0},
	{"page silent, many addresses", "page", manyAddrs, 1000, 400, 50, onPage(sendOnce(nil)), 0, 0},
	{"page flood, one address", "page", oneAddr, 2000, 0, 100, onPage(sendOnce(nil)), 0, 0},
	{"page garbage", "page", manyAddrs, 1000, 50, 50, onPage(sendOnce(garbage(64 << 10))), 0, 0},
	{"page replayed", "page", manyAddrs, 500, 100, 25, replayStreams(func(t targets) string { return t.Page }), 0, 0},
	{"page half a TLS handshake", "page", manyAddrs, 1000, 200, 50, onPage(sendOnce([]byte{22, 3, 1, 2, 0, 1, 0, 1, 0xfc})), 0, 0},
	{"page TLS handshakes", "page", manyAddrs, 500, 0, 25, onPage(behindTLS("")), 0, 0},
	{"page half a header", "page", manyAddrs, 500, 200, 25, onPage(behindTLS("GET / HTTP/1.1\r\nHost: 10.66.0.1\r\nX-Slow: ")), 0, 0},
	{"page half a body", "page", manyAddrs, 500, 200, 25, onPage(behindTLS("POST /v1/session HTTP/1.1\r\nHost: 10.66.0.1\r\nX-Outrider: 1\r\nContent-Type: application/json\r\nContent-Length: 200000\r\n\r\n{")), 0, 0},
	{"page huge header and body", "page", manyAddrs, 500, 50, 25, onPage(behindTLS("POST /v1/session HTTP/1.1\r\nHost: 10.66.0.1\r\nContent-Length: 4294967296\r\nX-Big: " + string(garbage(64<<10)))), 0, 0},
	{"page requests, one address", "page/requests", oneAddr, 2000, 0, 50, pageRequests("GET", "/", ""), 0, 0},
	{"page logins", "page/requests", manyAddrs, 200, 0, 10, pageRequests("POST", "/v1/session", `{"user":"alice","password":"a wrong one"}`), 64, 4 * time.Second},
	{"CA page silent", "page-ca", manyAddrs, 1000, 200, 50, onCA(sendOnce(nil)), 0, 0},
	{"CA page flood, one address", "page-ca", oneAddr, 2000, 0, 100, onCA(sendOnce(nil)), 0, 0},
	{"CA page garbage", "page-ca", manyAddrs, 1000, 50, 50, onCA(sendOnce(garbage(64 << 10))), 0, 0},
	{"CA page half a header", "page-ca", manyAddrs, 1000, 200, 50, onCA(sendOnce([]byte("GET / HTTP/1.1\r\nHost: "))), 0, 0},
	{"CA page huge header", "page-ca", manyAddrs, 1000, 50, 50, onCA(sendOnce([]byte("GET / HTTP/1.1\r\nHost: 10.66.0.1\r\nX-Big: " + string(garbage(64<<10))))), 0, 0},
	{"mdns/udp noise", "", manyAddrs, 300, 0, 2000, func(ctx context.Context, a *attackRun) { a.datagrams(ctx, a.MDNS, random(500)) }, 0, 0},
	{"mdns/udp questions", "", manyAddrs, 300, 0, 2000, func(ctx context.Context, a *attackRun) { a.datagrams(ctx, a.MDNS, mdnsQuestions) }, 0, 0},
	{"socket silent", "socket", localAccount, 2000, 600, 100, onSocket(sendOnce(nil)), 0, 0},
	{"socket flood", "socket", localAccount, 4000, 0, 500, onSocket(sendOnce(nil)), 0, 0},
	{"socket garbage", "socket", localAccount, 2000, 50, 100, onSocket(sendOnce(garbage(64 << 10))), 0, 0},
	{"socket half a header", "socket", localAccount, 2000, 400, 100, onSocket(sendOnce([]byte("GET /v1/status HTTP/1.1\r\nHost: outrider\r\n"))), 0, 0},
	{"socket slow header", "", localAccount, 500, 400, 25, onSocket(sendSlowly([]byte("GET /v1/status HTTP/1.1\r\nHost: outrider\r\n"))), 0, 0},
	{"socket huge header and body", "socket", localAccount, 1000, 50, 50, onSocket(sendOnce([]byte("POST /v1/session HTTP/1.1\r\nHost: outrider\r\nContent-Length: 4294967296\r\nX-Big: " + string(garbage(64<<10))))), 0, 0},
	{"socket half a body", "socket", localAccount, 2000, 400, 100, onSocket(sendOnce([]byte("POST /v1/session HTTP/1.1\r\nHost: outrider\r\nX-Outrider: 1\r\nContent-Type: application/json\r\nContent-Length: 200000\r\n\r\n{"))), 0, 0},
	{"socket requests", "socket/requests", localAccount, 6000, 0, 200, localRequests(socketOf, "GET", "/v1/status", ""), 0, 4 * time.Second},
	{"socket submissions", "", localAccount, 0, 0, 50, localRequests(socketOf, "POST", "/v1/bundles?lifetime_min=1&tag=faaaaaaaaaaaa", string(garbage(1024))), 0, 0},
	{"metrics silent", "metrics", localAccount, 1000, 200, 50, onMetrics(sendOnce(nil)), 0, 0},
	{"metrics flood", "metrics", localAccount, 4000, 0, 500, onMetrics(sendOnce(nil)), 0, 0},
	{"metrics garbage", "metrics", localAccount, 2000, 50, 50, onMetrics(sendOnce(garbage(64 << 10))), 0, 0},
	{"metrics half a header", "metrics", localAccount, 1000, 200, 50, onMetrics(sendOnce([]byte("GET /metrics HTTP/1.1\r\nHost: localhost\r\n"))), 0, 0},
	{"metrics huge header", "metrics", localAccount, 1000, 50, 50, onMetrics(sendOnce([]byte("GET /metrics HTTP/1.1\r\nHost: localhost\r\nX-Big: " + string(garbage(64<<10))))), 0, 0},
	{"metrics requests", "metrics/requests", localAccount, 3000, 0, 100, localRequests(func(t targets) string { return t.Metrics }, "GET", "/metrics", ""), 0, 2 * time.Second},
}

func garbage(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = 'a' + byte(i*7%26)
	}
	return b
}

// A sendFunc writes an attack's data to an open connection.
type sendFunc = func(context.Context, net.Conn)

func onMesh(say sendFunc) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) { a.connections(ctx, a.Mesh, say) }
}

func onGossip(say sendFunc) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) { a.connections(ctx, a.Gossip, say) }
}

func onPage(say sendFunc) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) { a.connections(ctx, a.Page, say) }
}

func onCA(say sendFunc) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) { a.connections(ctx, a.CA, say) }
}

// mdnsQuestions returns an mDNS query that asks for all service types 40 times (RFC 6763, section 9).
func mdnsQuestions() []byte {
	b := []byte{0, 0, 0, 0, 0, 40, 0, 0, 0, 0, 0, 0}
	for range 40 {
		b = append(b, "\x09_services\x07_dns-sd\x04_udp\x05local\x00\x00\x0c\x00\x01"...)
	}
	return b
}

// behindNoise completes a Noise handshake with an unknown key and then sends the messages.
func behindNoise(messages ...[]byte) sendFunc {
	key := strangerKey()
	return func(_ context.Context, c net.Conn) {
		_ = c.SetDeadline(time.Now().Add(2 * time.Second))
		s, err := noiseHandshake(c, key)
		for _, m := range messages {
			if err == nil {
				err = s.send(m)
			}
		}
		_ = c.SetDeadline(time.Time{})
	}
}

// hello opens a stream of the mesh's hello protocol and sends first on it.
func hello(first []byte) sendFunc {
	body := append(multistreamMessage("/multistream/1.0.0", "/outrider/hello/1"), first...)
	return behindNoise(multistreamMessage("/multistream/1.0.0", "/yamux/1.0.0"), yamuxFrame(yamuxData, yamuxSYN, 1, uint32(len(body)), body))
}

// replayStreams returns an attack that replays recorded TCP streams to the listener that at selects.
func replayStreams(at func(targets) string) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) {
		next := replayed(a.Streams[at(a.targets)])
		a.connections(ctx, at(a.targets), func(ctx context.Context, c net.Conn) { sendOnce(next())(ctx, c) })
	}
}

// behindTLS completes a TLS handshake and then sends text.
func behindTLS(text string) sendFunc {
	return func(ctx context.Context, c net.Conn) {
		_ = c.SetDeadline(time.Now().Add(2 * time.Second))
		t := tls.Client(c, &tls.Config{InsecureSkipVerify: true}) // an attacker does not verify the node
		if t.HandshakeContext(ctx) == nil {
			_, _ = t.Write([]byte(text))
		}
		_ = c.SetDeadline(time.Time{})
	}
}

func onSocket(say sendFunc) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) { a.connections(ctx, a.Socket, say) }
}

func onMetrics(say sendFunc) func(context.Context, *attackRun) {
	return func(ctx context.Context, a *attackRun) { a.connections(ctx, a.Metrics, say) }
}

// pageRequests returns an attack that repeats an HTTPS request to the web app.
func pageRequests(method, path, body string) func(context.Context, *attackRun) {
	return requestFlood(func(t targets) string { return t.Page }, "10.66.0.1", true, method, path, body)
}

func socketOf(t targets) string { return t.Socket }

// localRequests returns an attack that repeats a plain HTTP request to a local listener.
func localRequests(at func(targets) string, method, path, body string) func(context.Context, *attackRun) {
	return requestFlood(at, "localhost", false, method, path, body)
}

// requestFlood returns an attack that repeats a request on keep-alive connections, as fast as
// the responses come.
func requestFlood(at func(targets) string, host string, secure bool, method, path, body string) func(context.Context, *attackRun) {
	text := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nX-Outrider: 1\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, host, len(body), body)
	return func(ctx context.Context, a *attackRun) {
		stop := context.AfterFunc(ctx, a.closeAll)
		defer stop()
		a.paced(ctx, 8, func() {
			c, err := a.dial(ctx, at(a.targets))
			if err != nil {
				return
			}
			defer a.closeConn(c)
			_ = c.SetDeadline(time.Now().Add(5 * time.Second))
			over := c
			if secure {
				over = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
			}
			for in := bufio.NewReader(over); ctx.Err() == nil && a.roundTrip(over, in, text); {
			}
		})
	}
}

// roundTrip sends one request, reads the response, and reports whether the connection can be reused.
func (a *attackRun) roundTrip(over net.Conn, in *bufio.Reader, text string) bool {
	if _, err := io.WriteString(over, text); err != nil {
		return false
	}
	a.done.Add(1)
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && !resp.Close
}
