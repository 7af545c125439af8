// Package devices implements the HTTP endpoints with which users enrol their own TAK
// clients. Package api routes and authenticates the requests.
package devices

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"rsc.io/qr"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// A Bridge is the TAK bridge, on or off. User is a name or an id.
type Bridge interface {
	Devices(ctx context.Context, user identity.UserID) (wire.TAKDevices, error)
	Forget(ctx context.Context, user identity.UserID, id string) error
	Trust(host, layout string) ([]byte, error)
	Package(ctx context.Context, c wire.NewTAKClient) (wire.TAKPackage, error)
	Invite(ctx context.Context, c wire.NewTAKClient) (wire.TAKInvitation, error)
	Gateway(ctx context.Context, c wire.NewTAKClient) (wire.TAKClient, error)
}

// A Request is one call.
type Request struct {
	*http.Request
	User identity.UserID // zero: the operator
	// Guess reads a body with a password, and counts try as one guess at it.
	Guess func(try func(wire.NewTAKClient) (any, error)) (any, error)
}

// A Call returns what is written as JSON, the bytes of a zip file, or nil.
type Call func(Request) (any, error)

// Calls returns the calls of users and those of the operator, by their patterns.
func Calls(b Bridge) (user, operator map[string]Call) {
	invite := guessing(func(ctx context.Context, c wire.NewTAKClient) (any, error) {
		inv, err := b.Invite(ctx, c)
		inv.QR, inv.ITAKQR = rows(inv.Link), rows(inv.ITAK)
		return inv, err
	})
	user = map[string]Call{
		"GET /v1/atak/devices":         func(r Request) (any, error) { return b.Devices(r.Context(), r.User) },
		"DELETE /v1/atak/devices/{id}": func(r Request) (any, error) { return nil, b.Forget(r.Context(), r.User, r.PathValue("id")) },
		"GET /v1/atak/devices/trust":   func(r Request) (any, error) { return b.Trust(reachedAt(r.Request), r.URL.Query().Get("layout")) },
		"POST /v1/atak/devices":        guessing(func(ctx context.Context, c wire.NewTAKClient) (any, error) { return b.Package(ctx, c) }),
		"POST /v1/atak/devices/invite": invite,
	}
	operator = map[string]Call{
		"POST /v1/atak/invitations": invite,
		"PUT /v1/atak/gateway":      guessing(func(ctx context.Context, c wire.NewTAKClient) (any, error) { return b.Gateway(ctx, c) }),
	}
	return user, operator
}

func guessing(call func(context.Context, wire.NewTAKClient) (any, error)) Call {
	return func(r Request) (any, error) {
		return r.Guess(func(c wire.NewTAKClient) (any, error) {
			if c.Host == "" {
				c.Host = reachedAt(r.Request)
			}
			return call(r.Context(), c)
		})
	}
}

// reachedAt returns the address by which another machine has come to the page: its TAK
// client will find the node there too, also behind a router. Else it is empty.
func reachedAt(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host
	}
	if ip, err := netip.ParseAddr(host); err != nil || !ip.Is4() || ip.IsLoopback() {
		return ""
	}
	return host
}

// rows draws a QR code from the top, 1 for dark and 0 for light.
func rows(text string) (out []string) {
	code, err := qr.Encode(text, qr.M)
	if err != nil {
		return nil // the text itself serves
	}
	for y := range code.Size {
		var row strings.Builder
		for x := range code.Size {
			if code.Black(x, y) {
				row.WriteByte('1')
			} else {
				row.WriteByte('0')
			}
		}
		out = append(out, row.String())
	}
	return out
}
