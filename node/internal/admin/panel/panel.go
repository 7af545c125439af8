// Package panel serves the web app's screen "This node". It gives members with the policy option
// may-operate a part of the operator's commands, through the services behind those commands.
// Start with [Panel.Routes].
//
// Such a member is trusted with the node's availability, but not with its secrets:
//
//   - No request names a path, or an address to connect to. Ports and drives are chosen from the node's lists.
//   - A backup is encrypted with a passphrase that only full admins can get.
//   - The clock, the hotspot, Wi-Fi, the storage lock and a backup need the user's password besides the session.
package panel

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"outrider/mesh/here"
	"outrider/mesh/identity"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/transport/silence"
	"outrider/node/report"
)

// maxLogLines is how much of the log's end is served.
const maxLogLines = 300

// A Panel holds what the screen's routes need. It is safe for concurrent use.
type Panel struct {
	Allowed       func(identity.UserID) bool
	CheckPassword func(context.Context, identity.UserID, []byte) error // counts wrong passwords

	Home      *home.Home
	Helper    hosthelper.Socket
	WiFi      *hostwifi.Client
	Silence   *silence.Service
	Addrs     func() []here.Addr
	Clock     *Clock
	Equipment *Equipment
	Backups   *Backups
	Log       *slog.Logger

	LockChanged func() // called after a change of the storage lock

	changingLock sync.Mutex
}

func conflict(message, hint string) error {
	return httpd.Fail(http.StatusConflict, "wrong_state", message, hint)
}

// reauthenticate checks the caller's password as one login attempt.
func (p *Panel) reauthenticate(r *httpd.Request, password string) error {
	if password == "" || len(password) > httpd.MaxPassword {
		return httpd.BadRequest("password has 1 to %d bytes", httpd.MaxPassword)
	}
	return r.Logins.Attempt(r, r.User.String(), "too many wrong passwords", func() error {
		return p.CheckPassword(r.Context(), r.User, []byte(password))
	})
}

func (p *Panel) state(r *httpd.Request) (any, error) {
	return wire.ThisNode{
		Helper: p.Helper.Available(), AdminKey: p.Home.IsAdmin(), Silence: p.Silence.Status(), OwnLinks: httpd.OrEmpty(p.ownLinks(r)),
		Clock: p.Clock.view(), Radios: p.Equipment.radios(), Ports: p.Equipment.portNames(), Regions: air.Regions(),
		GPS: p.Equipment.gps(), Hotspot: p.hotspot(r), Storage: p.storage(), WiFi: p.WiFi.State(),
	}, nil
}

func (p *Panel) setClock(r *httpd.Request, in wire.NodeTime) error {
	if err := p.reauthenticate(r, in.Password); err != nil {
		return err
	}
	return p.Clock.set(r.Context(), in.Now.Time, r.Received)
}

func (p *Panel) drives(r *httpd.Request) (any, error) {
	drives, err := p.Helper.Drives(r.Context())
	return wire.NodeDrives{Drives: drives}, err
}

func (p *Panel) syncDrive(r *httpd.Request) (result any, err error) {
	if err := r.Decode(nil); err != nil {
		return nil, err
	}
	defer r.Session.Hold()()
	p.logAction(r)
	r.WithoutDeadline(func() { result, err = p.Helper.Sync(r.Context(), r.PathValue("name")) })
	return result, err
}

func (p *Panel) prepareBackup(r *httpd.Request) (any, error) {
	var in wire.NewNodeBackup
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if err := p.reauthenticate(r, in.Password); err != nil {
		return nil, err
	}
	p.logAction(r)
	return p.Backups.prepare(r.User)
}

// readLog hides addresses, because they would show which phones use the node.
func (p *Panel) readLog(*httpd.Request) (any, error) {
	raw, err := report.Lines(p.Home.Place())
	if err != nil {
		return nil, err
	}
	lines := splitLines(raw)
	tail := strings.Join(lines[max(0, len(lines)-maxLogLines):], "\n")
	return wire.NodeLog{Lines: splitLines(new(report.Redactor).Log([]byte(tail)))}, nil
}

func splitLines(text []byte) []string {
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

func (p *Panel) logAction(r *httpd.Request) {
	p.Log.Info("a user operates the node from the web app", "action", r.Pattern)
}
