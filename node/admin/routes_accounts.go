package admin

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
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
	t.Handle("POST /v1/codes", httpd.Admins, r.newCode).Describe(httpd.Doc{
		Summary: "Create a setup code", Request: wire.NewCode{}, Response: wire.Code{}, Status: 201,
		Text: "Takes `name` and `admin_password`, or a join link from an admin's node as `link` and `link_password`, and " +
			"optionally `ttl_s`. An unknown name becomes a new user of this node. A user who is already on this node gets a " +
			"code that creates a new key.\n\n" +
			"Returns `code` (such as `7KQ2M-W0XRT`), `name`, `new_key`, `expires`, `url` and `local_url`. The URLs end in " +
			"`/c/#CODE-7KQ2M-W0XRT`. `url` is empty if no other machine can reach the web app, and `local_url` if it is not " +
			"served in plain HTTP on this machine. If both are empty, the web app is off.\n\n" +
			"`409 exists` for a user of another node, or a name whose join link is unused. After `409 ambiguous`, give an id " +
			"as `name`. `403 not_admin` on a node without the admin key.",
	})
	t.Handle("POST /v1/codes/check", httpd.Public, r.checkCode).Describe(httpd.Doc{
		Summary: "Check a setup code", Request: wire.GivenCode{}, Response: wire.CodeInfo{},
		Text: "Takes `code`, and does not use it up. Returns `name`, `network`, `new_key`, `expires`, and a suggested password " +
			"in `words`. Case, spaces and hyphens in a code do not matter; O stands for 0, and I and L for 1.",
	})
	t.Handle("POST /v1/codes/redeem", httpd.Public, r.redeem).Describe(httpd.Doc{
		Summary: "Set a password with a setup code", Request: wire.RedeemedCode{}, Response: wire.Session{}, Status: 201,
		Text: "Takes `code`, `password` and `new_key`. From then on `password` unlocks the user's keys. The user's earlier " +
			"sessions end, and the response is that of a login. If the code has `new_key`, the request must have it too: " +
			"**contacts see that the key has changed, and what the old key encrypted stays encrypted** on the node. The code " +
			"is used up once the keys are durable. A rejected request leaves it valid.",
	})
	t.Handle("POST /v1/password", httpd.Users, r.changePassword).Describe(httpd.Doc{
		Summary: "Change your password", Request: wire.NewPassword{},
		Text: "Takes `old` and `password`. The user's other sessions end, and the user's vault gets a new key. With " +
			"`end_sheet`, the user's recovery phrase no longer unlocks anything on this node. With `end_all`, the user's " +
			"tokens, TAK certificates and codes on this node end, and so do linked devices. A hardened network implies both. " +
			"Other devices that `GET /v1/credentials` lists without `linked` need an admin.",
	})
	t.Handle("POST /v1/recovery", httpd.Users, r.sheet).Describe(httpd.Doc{
		Summary: "Create your recovery phrase", Request: wire.Password{}, Response: wire.Sheet{},
		Text: "Takes `password`. Returns `user_id`, `name`, `network` and `words`, the 24 words of a recovery phrase that " +
			"encodes the user's key. The node also keeps a copy of the keystore that only the phrase opens.",
	})
	t.Handle("POST /v1/recovery/restore", httpd.Public, r.restore).Describe(httpd.Doc{
		Summary: "Restore an account by recovery phrase", Request: wire.Restore{}, Response: wire.Session{}, Status: 201,
		Text: "Takes `words` and `password`, and works as `POST /v1/codes/redeem` but keeps the user's key. On the node where " +
			"the phrase was created, all stored content is readable again. On another node of the network, the user gets an " +
			"account there too. Each word may be cut to four letters.",
	})
	return t
}

type accountRoutes struct{ AccountService }

// limitAttempts calls the function attempt under the login rate limit. There is a separate
// limit for each combination of secretKind and source address, so that a peer who guesses
// delays nobody else.
func (a accountRoutes) limitAttempts(r *httpd.Request, secretKind string, attempt func() error) error {
	return r.Logins.Attempt(r, secretKind+" from "+listen.Source(r.Request), "too many attempts", attempt)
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
	httpd.WriteJSON(w, http.StatusCreated, wire.Code{Code: c.Code, Name: c.Name, NewKey: c.NewKey, Expires: wire.At(r.Offset().Shown(c.Expires)), URL: c.URL, LocalURL: c.LocalURL})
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
	httpd.WriteJSON(w, http.StatusOK, wire.CodeInfo{Name: c.Name, Network: c.NetworkName, NewKey: c.NewKey, Expires: wire.At(r.Offset().Shown(c.Expires)), Words: c.Words})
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
	return r.Logins.Reset(w, r, user, in.Password)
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
	if err := r.Logins.EndCredentials(r.User, in.EndAll); err != nil {
		return err
	}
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
	return r.Logins.Reset(w, r, done.User, in.Password)
}
