package wire

// A Login is the body of POST /v1/session.
type Login struct {
	User     string `json:"user"` // name or id
	Password string `json:"password"`
}

// A Session is the response of GET /v1/session and of every endpoint that logs a user in.
type Session struct {
	Expires Time   `json:"expires"`
	LockInS *int64 `json:"lock_in_s,omitempty"` // seconds until a browser session locks without input
	Name    string `json:"name"`
	Revoked Time   `json:"revoked,omitzero"` // when the user was revoked
	Token   string `json:"token,omitempty"`  // for programs; a browser gets a cookie
	UserID  string `json:"user_id"`

	Reauthenticate bool `json:"reauthenticate,omitempty"` // the web app must lock whenever it is left
	Remembered     bool `json:"remembered,omitempty"`     // it survives a restart of the node

	// Phone is set for a session that was remembered with Remember.Phone. Store then says how the
	// phone may store messages: StorePlain, StorePassphrase, or empty for not at all.
	Phone bool   `json:"phone,omitempty"`
	Store string `json:"store,omitempty"`
}

// The values of Session.Store.
const (
	StorePlain      = "plain"
	StorePassphrase = "passphrase"
)

// Remember is the body of POST /v1/session/remember.
type Remember struct {
	Password string `json:"password"`
	Phone    bool   `json:"phone,omitempty"` // the browser is on the user's own device
}

// Locked is the response of POST /v1/lock and /v1/lock/all.
type Locked struct {
	Locked []Person `json:"locked"`
}

// A NewCode is the body of POST /v1/codes, which creates a setup code. The user's certificate
// comes from the node's admin key, or from the join link in Link.
type NewCode struct {
	Name          string `json:"name,omitempty"`
	AdminPassword string `json:"admin_password,omitempty"`
	Link          string `json:"link,omitempty"`
	LinkPassword  string `json:"link_password,omitempty"`
	TTLS          *int64 `json:"ttl_s,omitempty"`
}

// A Code is a setup code, with which one user sets a password, once.
type Code struct {
	Code     string `json:"code"`
	Expires  Time   `json:"expires"`
	LocalURL string `json:"local_url"` // opens the code in a browser on the node
	Name     string `json:"name"`
	NewKey   bool   `json:"new_key"` // redeeming it replaces the user's key on this node
	URL      string `json:"url"`     // opens the code on any machine
}

// A GivenCode is the body of POST /v1/codes/check.
type GivenCode struct {
	Code string `json:"code"`
}

// CodeInfo is the response of POST /v1/codes/check. It describes a valid setup code.
type CodeInfo struct {
	Expires Time   `json:"expires"`
	Name    string `json:"name"`
	Network string `json:"network"`
	NewKey  bool   `json:"new_key"`
	Words   string `json:"words"` // a suggested password
}

// A RedeemedCode is the body of POST /v1/codes/redeem.
type RedeemedCode struct {
	Code     string `json:"code"`
	Password string `json:"password"`
	NewKey   bool   `json:"new_key,omitempty"`
}

// A NewPassword is the body of POST /v1/password.
type NewPassword struct {
	Old      string `json:"old"`
	Password string `json:"password"`
	EndSheet bool   `json:"end_sheet,omitempty"` // the user's recovery phrase stops working on this node
	EndAll   bool   `json:"end_all,omitempty"`   // tokens, TAK certificates, codes and linked devices end
}

// A Password is the body of POST /v1/recovery.
type Password struct {
	Password string `json:"password"`
}

// A Sheet is a recovery sheet: a user's recovery phrase (Words), to be printed and kept safe.
type Sheet struct {
	Name    string `json:"name"`
	Network string `json:"network"`
	UserID  string `json:"user_id"`
	Words   string `json:"words"`
}

// A Restore is the body of POST /v1/recovery/restore.
type Restore struct {
	Words    string `json:"words"`
	Password string `json:"password"`
}
