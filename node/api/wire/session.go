package wire

// A Login is the body of POST /v1/session.
type Login struct {
	User     string `json:"user"` // name or id
	Password string `json:"password"`
}

// A Session answers every call that begins one, and GET /v1/session.
type Session struct {
	Expires Time   `json:"expires"`
	LockInS *int64 `json:"lock_in_s,omitempty"` // of a page that locks itself
	Name    string `json:"name"`
	Revoked Time   `json:"revoked,omitzero"` // since when the user is
	Token   string `json:"token,omitempty"`  // for programs; a browser gets a cookie
	UserID  string `json:"user_id"`

	Reauthenticate bool `json:"reauthenticate,omitempty"` // the web app must lock whenever it is left
	Remembered     bool `json:"remembered,omitempty"`     // it survives a restart of the node
}

// Locked answers POST /v1/lock and /v1/lock/all.
type Locked struct {
	Locked []Person `json:"locked"`
}

// A NewCode is the body of POST /v1/codes. The user is certified with the admin's
// keys of the node, or by a join link.
type NewCode struct {
	Name          string `json:"name,omitempty"`
	AdminPassword string `json:"admin_password,omitempty"`
	Link          string `json:"link,omitempty"`
	LinkPassword  string `json:"link_password,omitempty"`
	TTLS          *int64 `json:"ttl_s,omitempty"`
}

// A Code lets one person set a password, once.
type Code struct {
	Code     string `json:"code"`
	Expires  Time   `json:"expires"`
	LocalURL string `json:"local_url"` // of the page, for a browser on the node
	Name     string `json:"name"`
	NewKey   bool   `json:"new_key"` // it replaces a key that the user has here
	URL      string `json:"url"`     // of the page, for every machine
}

// A GivenCode is the body of POST /v1/codes/check.
type GivenCode struct {
	Code string `json:"code"`
}

// CodeInfo says what a code is good for.
type CodeInfo struct {
	Expires Time   `json:"expires"`
	Name    string `json:"name"`
	Network string `json:"network"`
	NewKey  bool   `json:"new_key"`
	Words   string `json:"words"` // a password that could be taken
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
	EndSheet bool   `json:"end_sheet,omitempty"`
}

// A Password is the body of POST /v1/recovery.
type Password struct {
	Password string `json:"password"`
}

// A Sheet is what a user prints and locks away.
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
