package admin

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// AccountService is what brings users to their keys on this node when they have no
// password yet, or not any more. Errors wrap chat's, ErrCode or ErrNewKey.
type AccountService interface {
	// NewCode makes a one-time code for a user of this node.
	NewCode(ctx context.Context, q NewCode) (Code, error)
	// CheckCode tells whom a code is for. It spends nothing.
	CheckCode(ctx context.Context, code string) (CodeInfo, error)
	// Redeem spends a code: the user's keys are then under password. A code
	// that makes a new key for a user who has one needs newKey; without it the
	// error wraps ErrNewKey and the code is as good as before.
	Redeem(ctx context.Context, code string, password []byte, newKey bool) (identity.UserID, error)
	// ChangePassword puts a user's keys under another password, and what opens
	// their messages under another key.
	ChangePassword(ctx context.Context, user identity.UserID, old, password []byte) error
	// EndSheet destroys what lets a recovery sheet open the user's messages here.
	EndSheet(ctx context.Context, user identity.UserID) error
	// RecoverySheet returns the words that bring the user's keys back. It
	// needs the password, since a session does not hold what is on the sheet.
	RecoverySheet(ctx context.Context, user identity.UserID, password []byte) (Sheet, error)
	// Restore puts the keys that the words bring back under password.
	Restore(ctx context.Context, words string, password []byte) (Restored, error)
}

// NewCode asks for a code. The user is certified with the admin's keys of this
// node, or by a join link.
type NewCode struct {
	Name          string
	AdminPassword []byte
	Link          string
	LinkPassword  []byte
	TTL           time.Duration
}

// A Code lets one person set a password, once.
type Code struct {
	Code    string
	Name    string
	NewKey  bool // the user has a key here, which the code replaces
	Expires time.Time
	// Of the page, with the code behind the #: for every machine, empty when no
	// other one reaches it, and for a browser on this one, empty without plain HTTP.
	URL, LocalURL string
}

// CodeInfo says what a code is good for.
type CodeInfo struct {
	Name        string
	NetworkName string
	NewKey      bool
	Expires     time.Time
	Words       string // a password that could be taken
}

// A Sheet is what a user prints and locks away.
type Sheet struct {
	User        identity.UserID
	Name        string
	NetworkName string
	Words       string
}

// Restored is the outcome of Restore.
type Restored struct {
	User    identity.UserID
	Content bool // the messages that are here can be read again
}

// Limits of codes and passwords.
const (
	MinCodeTTL = time.Minute
	MaxCodeTTL = 24 * time.Hour
	codeTTL    = 15 * time.Minute
	maxWords   = 1024 // bytes
)

// AccountRoutes returns the routes for setup codes, passwords and recovery.
func AccountRoutes(a AccountService) (t httpd.Table) {
	r := accountRoutes{a}
	t.Handle("POST /v1/codes", httpd.Admins, r.newCode)
	t.Handle("POST /v1/codes/check", httpd.Public, r.checkCode)
	t.Handle("POST /v1/codes/redeem", httpd.Public, r.redeem)
	t.Handle("POST /v1/password", httpd.Users, r.changePassword)
	t.Handle("POST /v1/recovery", httpd.Users, r.sheet)
	t.Handle("POST /v1/recovery/restore", httpd.Public, r.restore)
	return t
}

type accountRoutes struct{ AccountService }

// guess is an attempt at what has no name of its own: a stranger who guesses
// delays nobody else.
func (a accountRoutes) guess(r *httpd.Request, what string, guess func() error) error {
	return r.Logins.Attempt(r, what+" from "+listen.Source(r.Request), "too many attempts", guess)
}

// newCode is POST /v1/codes.
func (a accountRoutes) newCode(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewCode
	if err := r.Decode(&in); err != nil {
		return err
	}
	q := NewCode{Name: in.Name, AdminPassword: []byte(in.AdminPassword), Link: in.Link, LinkPassword: []byte(in.LinkPassword), TTL: codeTTL}
	if in.TTLS != nil {
		q.TTL = time.Duration(min(*in.TTLS, int64(MaxCodeTTL/time.Second)+1)) * time.Second
	}
	switch {
	case q.TTL < MinCodeTTL || q.TTL > MaxCodeTTL:
		return httpd.BadRequest("ttl_s must be %d to %d", int64(MinCodeTTL/time.Second), int64(MaxCodeTTL/time.Second))
	case len(in.Name) > httpd.MaxName || len(in.Link) > 16<<10 || len(in.AdminPassword) > httpd.MaxPassword || len(in.LinkPassword) > httpd.MaxPassword:
		return httpd.BadRequest("name, link or password is too long")
	case in.Link == "" && (in.Name == "" || in.AdminPassword == ""):
		return httpd.BadRequest("name and admin_password are needed, or link and link_password")
	case in.Link != "" && in.LinkPassword == "":
		return httpd.BadRequest("link_password is needed")
	}
	c, err := a.NewCode(r.Context(), q)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, wire.Code{Code: c.Code, Name: c.Name, NewKey: c.NewKey, Expires: wire.At(c.Expires), URL: c.URL, LocalURL: c.LocalURL})
	return nil
}

// checkCode is POST /v1/codes/check.
func (a accountRoutes) checkCode(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.GivenCode
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Code == "" || len(in.Code) > httpd.MaxCode {
		return httpd.BadRequest("code must have 1 to %d bytes", httpd.MaxCode)
	}
	var c CodeInfo
	err := a.guess(r, "a code", func() (err error) { c, err = a.CheckCode(r.Context(), in.Code); return err })
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.CodeInfo{Name: c.Name, Network: c.NetworkName, NewKey: c.NewKey, Expires: wire.At(c.Expires), Words: c.Words})
	return nil
}

// redeem is POST /v1/codes/redeem.
func (a accountRoutes) redeem(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.RedeemedCode
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Code == "" || len(in.Code) > httpd.MaxCode {
		return httpd.BadRequest("code must have 1 to %d bytes", httpd.MaxCode)
	}
	if err := httpd.CheckNewPassword(in.Password); err != nil {
		return err
	}
	var user identity.UserID
	err := a.guess(r, "a code", func() (err error) {
		user, err = a.Redeem(r.Context(), in.Code, []byte(in.Password), in.NewKey)
		return err
	})
	if err != nil {
		return err
	}
	return r.Logins.Enter(w, r, user, in.Password)
}

// changePassword is POST /v1/password.
func (a accountRoutes) changePassword(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewPassword
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Old == "" || len(in.Old) > httpd.MaxPassword {
		return httpd.BadRequest("old must have 1 to %d bytes", httpd.MaxPassword)
	}
	if err := r.Logins.MayChangePassword(r.User); err != nil {
		return err
	}
	if err := httpd.CheckNewPassword(in.Password, r.Session.Name()); err != nil {
		return err
	}
	err := a.guess(r, r.User.String(), func() error {
		return a.ChangePassword(r.Context(), r.User, []byte(in.Old), []byte(in.Password))
	})
	if err == nil && in.EndSheet {
		err = a.EndSheet(r.Context(), r.User)
	}
	if err != nil {
		return err
	}
	r.Session.EndOthers()
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// sheet is POST /v1/recovery.
func (a accountRoutes) sheet(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.Password
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Password == "" || len(in.Password) > httpd.MaxPassword {
		return httpd.BadRequest("password must have 1 to %d bytes", httpd.MaxPassword)
	}
	var sheet Sheet
	err := a.guess(r, r.User.String(), func() (err error) {
		sheet, err = a.RecoverySheet(r.Context(), r.User, []byte(in.Password))
		return err
	})
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.Sheet{UserID: sheet.User.String(), Name: sheet.Name, Network: sheet.NetworkName, Words: sheet.Words})
	return nil
}

// restore is POST /v1/recovery/restore.
func (a accountRoutes) restore(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.Restore
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.Words == "" || len(in.Words) > maxWords {
		return httpd.BadRequest("words must have 1 to %d bytes", maxWords)
	}
	if err := httpd.CheckNewPassword(in.Password); err != nil {
		return err
	}
	var done Restored
	err := a.guess(r, "a recovery sheet", func() (err error) {
		done, err = a.Restore(r.Context(), in.Words, []byte(in.Password))
		return err
	})
	if err != nil {
		return err
	}
	return r.Logins.Enter(w, r, done.User, in.Password)
}
