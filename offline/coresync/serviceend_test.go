package coresync

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
)

// A mailbox service whose connection will not come back ends with an error, so that its unit
// starts it again.
func TestCoreDeskEnds(t *testing.T) {
	service, err := cluster(t).service(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	err = service.Run(patiently(t), func() { service.js.Conn().Close() })
	wantErr(t, err, errServiceCut)
}

// A server that is too old is named, with what to do.
func TestCoreOldServerIsNamed(t *testing.T) {
	for version, want := range map[string]string{"2.10.27": "needs 2.14 or later", "2.14.0": "max_payload"} {
		c := settings(t, "old")
		c.Servers = []string{greeter(t, version)}
		service, err := NewMailboxService(MailboxConfig{Config: c, Replicas: 1}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		err = service.Run(patiently(t), nil)
		if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, errOldServer) != (version == "2.10.27") {
			t.Errorf("%s: %v", version, err)
		}
	}
}

// greeter is a server that greets as one of some version, and takes small messages
// only. It has the certificate of the core's servers.
func greeter(t *testing.T, version string) (addr string) {
	t.Helper()
	d := cluster(t)
	pair, err := tls.LoadX509KeyPair(d.path("server.crt"), d.path("server.key"))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan struct{})
	t.Cleanup(func() {
		cancel()
		l.Close()
		<-served
	})
	go func() {
		defer close(served)
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		stop := context.AfterFunc(ctx, func() { c.Close() })
		defer stop()
		fmt.Fprintf(c, `INFO {"server_id":"x","version":%q,"max_payload":65536,"tls_required":true,"nonce":"n","headers":true}`+"\r\n", version)
		secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13})
		lines := bufio.NewScanner(secure)
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "PING") {
				fmt.Fprint(secure, "PONG\r\n")
			}
		}
	}()
	return l.Addr().String()
}
