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

// AccountService gives users access to their keys on this node: it sets the first password with
// a setup code, changes passwords, and recovers from a forgotten one. Its errors wrap those of
// package chat, apierr.ErrCode or apierr.ErrNewKey.
type AccountService interface {
	// NewCode makes a one-time setup code for a user of this node.
	NewCode(ctx context.Context, q NewCode) (Code, error)
	// CheckCode describes a setup code without using it up.
	CheckCode(ctx context.Context, code string) (CodeInfo, error)
	// Redeem uses up a setup code and encrypts the user's keys under password. If the code
	// replaces an existing key, newKey must be true; otherwise the error wraps apierr.ErrNewKey
	// and the code stays valid.
	Redeem(ctx context.Context, code string, password []byte, newKey bool) (identity.UserID, error)
	// ChangePassword encrypts a user's keys under a new password, and also replaces the key
	// that protects the user's message keys.
	ChangePassword(ctx context.Context, user identity.UserID, old, password []byte) error
	// EndSheet destroys the recovery copy, so that the recovery phrase no longer decrypts the
	// user's messages on this node.
	EndSheet(ctx context.Context, user identity.UserID) error
	// RecoverySheet returns the user's recovery phrase. It needs the password, because a
	// session does not hold the key that the phrase encodes.
	RecoverySheet(ctx context.Context, user identity.UserID, password []byte) (Sheet, error)
	// Restore recovers a user's keys from a recovery phrase, and encrypts them under password.
	Restore(ctx context.Context, words string, password []byte) (Restored, error)
}

// NewCode is a request for a setup code. The user is certified by this node's admin key, or by
// a join link if Link is set.
type NewCode struct {
	Name          string
	AdminPassword []byte
	Link          string
	LinkPassword  []byte
	TTL           time.Duration
}

// A Code is a setup code, with which one user sets a password once.
type Code struct {
	Code    string
	Name    string
	NewKey  bool // the user has a key here, which the code replaces
	Expires time.Time
	// URL and LocalURL open the web app with the code in the fragment. URL is for other
	// machines, and empty if none can reach this node. LocalURL is for a browser on this
	// machine, and empty if plain HTTP is off.
	URL, LocalURL string
}

// CodeInfo describes the account that a setup code is for.
type CodeInfo struct {
	Name        string
	NetworkName string
	NewKey      bool
	Expires     time.Time
	Words       string // a suggested password
}

// A Sheet is a user's recovery sheet, to be printed and stored safely.
type Sheet struct {
	User        identity.UserID
	Name        string
	NetworkName string
	Words       string
}

// Restored is the outcome of Restore.
type Restored struct {
	User    identity.UserID
	Content bool // the user's messages on this node are readable again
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

// limitAttempts runs attempt under the login rate limit. The limit is kept for each kind of
// secret and source address, so that an unauthenticated peer who guesses delays nobody else.
func (a accountRoutes) limitAttempts(r *httpd.Request, what string, attempt func() error) error {
	return r.Logins.Attempt(r, what+" from "+listen.Source(r.Request), "too many attempts", attempt)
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
	err := a.limitAttempts(r, "a code", func() (err error) { c, err = a.CheckCode(r.Context(), in.Code); return err })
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
	err := a.limitAttempts(r, "a code", func() (err error) {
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
	err := a.limitAttempts(r, r.User.String(), func() error {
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
	err := a.limitAttempts(r, r.User.String(), func() (err error) {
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
	err := a.limitAttempts(r, "a recovery sheet", func() (err error) {
		done, err = a.Restore(r.Context(), in.Words, []byte(in.Password))
		return err
	})
	if err != nil {
		return err
	}
	return r.Logins.Enter(w, r, done.User, in.Password)
}
