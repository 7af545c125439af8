// Package devices implements the HTTP endpoints with which users enrol their own TAK clients
// (ATAK, WinTAK, iTAK). Start with [Routes]. Package api mounts the routes and authenticates
// the requests.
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
	"outrider/node/internal/httpapi/httpd"
)

// A Bridge manages the client certificates of the node's TAK bridge, whether the bridge is on
// or off. The Name of a wire.NewTAKClient is a user's name or id.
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

// An Attempt decodes a request body that has a password, and passes the body to the given
// function. That call counts against the rate limit for wrong passwords.
type Attempt func(r *httpd.Request, try func(wire.NewTAKClient) (any, error)) (any, error)

// Routes returns the endpoints of this package.
func Routes(b Bridge, attempt Attempt) (t httpd.Table) {
	t.Handle("GET /v1/atak/devices", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) {
		own, err := b.Devices(r.Context(), r.User)
		own.CanEnable = own.CanEnable && r.Require(httpd.Insiders, httpd.ATAK) == nil
		return own, err
	})).Describe(httpd.Doc{
		Summary: "List your TAK certificates", Response: wire.TAKDevices{},
		Text: "Returns `enabled` and the user's own `clients`, also while the bridge is off. `can_enable` means that the bridge " +
			"is off and this user may turn it on.",
	})
	t.Handle("DELETE /v1/atak/devices/{id}", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) { return nil, b.Forget(r.Context(), r.User, r.PathValue("id")) })).Describe(httpd.Doc{
		Summary: "Revoke your TAK certificate",
	})
	t.Handle("GET /v1/atak/devices/trust", httpd.Active, serveTrust(b), httpd.ATAK).Describe(httpd.Doc{
		Summary: "Download the TAK trust package", Query: "layout", Response: httpd.MediaType("application/zip"),
	})
	t.Handle("POST /v1/atak/devices", httpd.Active, withPassword(b, attempt, Bridge.Package), httpd.ATAK).Describe(httpd.Doc{
		Summary: "Create your TAK connection package", Request: wire.NewTAKClient{}, Response: wire.TAKPackage{},
		Text: "Takes `password`, `layout` and `host`. Wrong passwords count as for a login. The default host is the IPv4 " +
			"address at which the web app was reached. Returns `id`, `host`, and the connection `package` in base64.",
	})
	t.Handle("POST /v1/atak/devices/invite", httpd.Active, withPassword(b, attempt, invite), httpd.ATAK).Describe(httpd.Doc{
		Summary: "Create your TAK enrolment password", Request: wire.NewTAKClient{}, Response: wire.TAKInvitation{},
		Text: "Takes the body of `POST /v1/atak/devices`, and responds as `POST /v1/atak/invitations`.",
	})
	t.Handle("POST /v1/atak/invitations", httpd.Operator, withPassword(b, attempt, invite)).Describe(httpd.Doc{
		Summary: "Create a TAK enrolment password", Request: wire.NewTAKClient{}, Response: wire.TAKInvitation{},
		Text: "Takes the body of `POST /v1/atak/clients`. Returns `name` and a one-time password, `token`, that is valid until " +
			"`expires` or until the user gets a newer one. `id` is the certificate's id once the client has enrolled at " +
			"`host` and `port`. `trust` is the package to import first, in base64. `link` is for ATAK and `itak` for iTAK; " +
			"`qr` and `itak_qr` are their QR codes, as rows of `0` and `1`. `other_hosts` lists the node's other addresses. " +
			"`409 wrong_state` if the port is taken.",
	})
	t.Handle("PUT /v1/atak/gateway", httpd.Operator, withPassword(b, attempt, Bridge.Gateway)).Describe(httpd.Doc{
		Summary: "Set the user of TAK feeds", Request: wire.NewTAKClient{}, Response: wire.TAKClient{},
		Text: "Takes the `name` and `password` of the user as whom feeds send, and replaces the previous one. Returns the " +
			"client, which has `gateway` in lists.",
	})
	if s, ok := b.(Switch); ok {
		t.Handle("PUT /v1/atak/bridge", httpd.Insiders, setEnabled(s), httpd.ATAK).Describe(httpd.Doc{
			Summary: "Turn the TAK bridge on or off", Request: wire.TAKBridge{}, Response: wire.TAKBridge{},
			Text: "Saves `enabled` as the setting `atak.enabled`, and applies it without a restart. The response comes once the " +
				"ports are open or closed. A member can only turn the bridge on, and gets `409 atak_off` if the operator or an " +
				"admin has set it to `false`. `409 wrong_state` if a port is taken or the setting cannot be saved.",
		})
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
	inv.QR, inv.ITAKQR = qrRows(inv.Link), qrRows(inv.ITAK)
	return inv, err
}

// withPassword returns a handler that runs action under the rate limit for wrong passwords (see
// Attempt). If the request names no host, it uses the address at which the caller reached the
// node.
func withPassword[T any](b Bridge, attempt Attempt, action func(Bridge, context.Context, wire.NewTAKClient) (T, error)) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		return attempt(r, func(c wire.NewTAKClient) (any, error) {
			if c.Host == "" {
				c.Host = reachedAt(r.Request)
			}
			return action(b, r.Context(), c)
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
		_, _ = w.Write(zip) // fails only if the client is gone
		return nil
	}
}

func trustPackage(b Bridge, r *http.Request) ([]byte, error) {
	return b.Trust(reachedAt(r), r.URL.Query().Get("layout"))
}

// reachedAt returns the IPv4 address at which another machine reached the web app. A TAK client
// on that machine can use the same address, even behind a router. It returns "" for loopback
// and IPv6.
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

// qrRows returns the QR code of text as rows from the top, with 1 for dark and 0 for light.
func qrRows(text string) (out []string) {
	code, err := qr.Encode(text, qr.M)
	if err != nil {
		return nil // the client can still use the text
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
