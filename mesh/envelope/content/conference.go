package content

// Sizes in the record of a conference, in bytes.
const (
	conferenceSecretSize = 32
	conferencePassSize   = 80
)

// A Conference holds the fields that a CallRecord has for a multi-party call. A record with the
// status CallStarting lets its readers join, and its author is the host. Older releases see an
// ordinary call.
type Conference struct {
	Secret    []byte `cbor:"1,keyasint,omitempty"` // only with CallStarting; not a media key
	Pass      []byte `cbor:"2,keyasint,omitempty"` // in a direct conversation: the host's signature that admits the reader
	Invite    bool   `cbor:"3,keyasint,omitempty"` // an invitation to a conference that is already running
	Broadcast bool   `cbor:"4,keyasint,omitempty"`
	Video     bool   `cbor:"5,keyasint,omitempty"`
}

func (c *Conference) valid(status CallStatus) bool {
	switch {
	case c == nil:
		return true
	case status != CallStarting:
		return len(c.Secret)+len(c.Pass) == 0 && !c.Invite
	}
	return len(c.Secret) == conferenceSecretSize && (len(c.Pass) == 0 || len(c.Pass) == conferencePassSize)
}
