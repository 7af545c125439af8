package feed

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

// A Setup is a request to connect to a TAK server. Only Files and Pins are required.
type Setup struct {
	Files                 [][]byte // a connection package, or a trust store and a client certificate
	FilePassword          string
	Login, LoginPassword  string // to enrol, if the files hold no client certificate
	Address               string // host, or host and port
	FilesPort, EnrollPort uint16
	Pin                   string
	Room                  string // if empty, everybody gets the server's broadcasts, and no room is exported
	Pins                  string // as in Feed

	Now func() time.Time // judges the server's certificate; nil means the system's clock
}

// A Connection is a server feed with its credentials. Unlike a feed from the settings, it also
// carries contacts, direct chat and files, for the users whose policy allows that.
type Connection struct {
	Entry       string // for Parse
	FilesPort   uint16
	Cert, Trust []byte // PEM; Cert includes the private key
}

// Connect reads the files, enrols if necessary, and tries the result. It fails if either side
// refuses the other's certificate, but not if the server is unreachable.
func (s Setup) Connect(ctx context.Context) (*Connection, error) {
	h, err := readHandout(s.Files, s.FilePassword)
	if err != nil {
		return nil, err
	}
	if s.Address == "" && len(h.addresses) != 1 {
		return nil, errors.New("the files do not name one server with TLS; give its address")
	}
	if s.Address == "" {
		s.Address = h.addresses[0]
	}
	c := &Connection{Entry: s.entry(), FilesPort: cmp.Or(s.FilesPort, 8443)}
	for _, root := range h.roots {
		c.Trust = appendPEM(c.Trust, "CERTIFICATE", root.Raw)
	}
	spec, err := Parse(c.Entry)
	if err != nil {
		return nil, err
	}
	f := &Feed{Spec: spec, Connection: c, Pins: s.Pins, setupTime: s.Now, Log: slog.New(slog.DiscardHandler)}
	if h.cert.PrivateKey == nil {
		h.cert, err = f.enrol(ctx, s, h.roots)
	}
	if err == nil {
		c.Cert, err = pemOf(h.cert)
	}
	if err != nil {
		return nil, err
	}
	return c, f.probe(ctx)
}

func (s Setup) entry() string {
	address := s.Address
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), "8089")
	}
	q := url.Values{"name": {"tak-server"}, "group": {cmp.Or(s.Room, stream.Everyone)}, "out": {strconv.FormatBool(s.Room != "")}, "cert": {"stored"}, "trust": {"stored"}}
	if s.Pin != "" {
		q.Set("pin", s.Pin)
	}
	return string(Server) + "://" + address + "?" + q.Encode()
}

func appendPEM(b []byte, kind string, der []byte) []byte {
	return append(b, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
}

func pemOf(cert tls.Certificate) (b []byte, err error) {
	for _, der := range cert.Certificate {
		b = appendPEM(b, "CERTIFICATE", der)
	}
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	return appendPEM(b, "PRIVATE KEY", key), err
}

// atPort returns the address of another port of the server.
func (s Spec) atPort(port uint16) string {
	host, _, _ := net.SplitHostPort(s.Remote) // Parse has checked it
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

const probeTime = 10 * time.Second

// probe pings the server, because TLS 1.3 reports a refused client certificate only after the handshake.
func (f *Feed) probe(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, probeTime)
	defer stop()
	conn, err := f.dial(ctx)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return nil
	}
	if err != nil {
		return fmt.Errorf("no TLS connection to the server; check its port and its trust store: %w", err)
	}
	defer conn.Close()
	ping := uplink.Ping("outrider-" + f.Name)
	_, _ = conn.Write(tak.AppendDocument(nil, ping.XML())) // the read gives the better error
	in := stream.Patient(conn, probeTime)
	defer in.Release()
	if _, err := in.Next(); err != nil {
		return fmt.Errorf("the server does not accept the client certificate at this port; ask its admin: %w", err)
	}
	return nil
}
