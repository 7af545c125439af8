package wire

// An Announcement tells a user of a credential that is new or about to expire.
type Announcement struct {
	Credential
	Contact  *Person `json:"contact,omitempty"`  // the verified contact whose device it is; absent for the user's own
	Expiring bool    `json:"expiring,omitempty"` // it expires within a week
}
