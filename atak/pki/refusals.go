package pki

import (
	"errors"
	"net"
	"sync"
)

const maxRoutes = 1024 // in memory

// A route is a client's IP address, and the address and port of the listener that it reaches.
type route struct{ client, listener string }

func routeOf(conn net.Conn) route {
	client, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return route{client, conn.LocalAddr().String()}
}

// addressChoices decides whether a server certificate names the listener's address, for clients that
// send no server name. Those are of two kinds, which the handshake does not tell apart:
//
//   - A client that dials the address may check that the certificate names it.
//   - ATAK may have dialled a host name or a forwarded address. If its CA is from release 4, it refuses
//     a certificate that names an address which the node did not have then.
//
// So a client first gets the address, and after each refusal the other certificate. The zero value is
// ready, and safe for concurrent use.
type addressChoices struct {
	mu     sync.Mutex
	routes map[route]addressChoice
}

type addressChoice struct {
	omitted bool   // the certificate does not name the address
	newest  string // remote address and port of the last connection that got this certificate
}

// omits reports whether the certificate for conn must leave out the listener's address.
func (a *addressChoices) omits(conn net.Conn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := routeOf(conn)
	omitted := a.routes[r].omitted
	if a.routes == nil || len(a.routes) >= maxRoutes {
		a.routes = map[route]addressChoice{}
	}
	a.routes[r] = addressChoice{omitted, conn.RemoteAddr().String()}
	return omitted
}

// refused changes the choice. Only the newest connection counts, so that the refusals of parallel
// connections do not cancel each other.
func (a *addressChoices) refused(conn net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := routeOf(conn)
	if choice := a.routes[r]; choice.newest == conn.RemoteAddr().String() {
		a.routes[r] = addressChoice{omitted: !choice.omitted}
	}
}

// HandshakeFailed takes the error of a handshake under [CA.TLSConfig]. If the client has refused the
// server's certificate, its next connection gets one that it may accept. A package of release 4 for a
// host name needs this after the node's address has changed.
func (ca *CA) HandshakeFailed(conn net.Conn, err error) {
	// With TLS 1.3, OpenSSL sends its alert unencrypted, which crypto/tls reports as a local error.
	op, ok := errors.AsType[*net.OpError](err)
	isAlert := ok && (op.Op == "remote error" || op.Op == "local error")
	if isAlert {
		ca.server.choices.refused(conn)
	}
}
