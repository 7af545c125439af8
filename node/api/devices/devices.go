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
	"outrider/node/internal/httpd"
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

// A Switch is a Bridge that can be turned on and off.
type Switch interface {
	SetEnabled(ctx context.Context, on, operator bool) error
}

// An Attempt reads a body with a password, and counts try against the limit on wrong passwords.
type Attempt func(r *httpd.Request, try func(wire.NewTAKClient) (any, error)) (any, error)

// Routes returns the endpoints of this package.
func Routes(b Bridge, attempt Attempt) (t httpd.Table) {
	t.Handle("GET /v1/atak/devices", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) {
		own, err := b.Devices(r.Context(), r.User)
		own.CanEnable = own.CanEnable && r.Require(httpd.Insiders, httpd.ATAK) == nil
		return own, err
	}))
	t.Handle("DELETE /v1/atak/devices/{id}", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) { return nil, b.Forget(r.Context(), r.User, r.PathValue("id")) }))
	t.Handle("GET /v1/atak/devices/trust", httpd.Active, serveTrust(b), httpd.ATAK)
	t.Handle("POST /v1/atak/devices", httpd.Active, withPassword(b, attempt, Bridge.Package), httpd.ATAK)
	t.Handle("POST /v1/atak/devices/invite", httpd.Active, withPassword(b, attempt, invite), httpd.ATAK)
	t.Handle("POST /v1/atak/invitations", httpd.Operator, withPassword(b, attempt, invite))
	t.Handle("PUT /v1/atak/gateway", httpd.Operator, withPassword(b, attempt, Bridge.Gateway))
	if s, ok := b.(Switch); ok {
		t.Handle("PUT /v1/atak/bridge", httpd.Insiders, setEnabled(s), httpd.ATAK)
	}
	return t
}

func setEnabled(s Switch) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		var in wire.TAKBridge
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		if in.Enabled == nil {
			return nil, &wire.Error{Status: http.StatusBadRequest, Code: "bad_request", Message: "enabled must be true or false"}
		}
		notOperator := r.Require(httpd.Operator)
		if notOperator != nil && !*in.Enabled {
			return nil, notOperator
		}
		return in, s.SetEnabled(r.Context(), *in.Enabled, notOperator == nil)
	})
}

func invite(b Bridge, ctx context.Context, c wire.NewTAKClient) (wire.TAKInvitation, error) {
	inv, err := b.Invite(ctx, c)
	inv.QR, inv.ITAKQR = rows(inv.Link), rows(inv.ITAK)
	return inv, err
}

func withPassword[T any](b Bridge, attempt Attempt, do func(Bridge, context.Context, wire.NewTAKClient) (T, error)) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		return attempt(r, func(c wire.NewTAKClient) (any, error) {
			if c.Host == "" {
				c.Host = reachedAt(r.Request)
			}
			return do(b, r.Context(), c)
		})
	})
}

func serveTrust(b Bridge) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		zip, err := trustPackage(b, r.Request)
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/zip")
		w.Header().Set("Content-Disposition", `attachment; filename="outrider-trust.zip"`)
		_, _ = w.Write(zip) // a client that is gone asks again
		return nil
	}
}

func trustPackage(b Bridge, r *http.Request) ([]byte, error) {
	return b.Trust(reachedAt(r), r.URL.Query().Get("layout"))
}

// reachedAt returns the address by which another machine has come to the page: its TAK
// client will find the node there too, also behind a router. Else it is empty.
func reachedAt(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host
	}
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && net.ParseIP(host) == nil {
		host = local.IP.String() // a TAK app may not resolve the name that the browser used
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
