package content

// Sizes in the record of a conference, in bytes.
const (
	conferenceSecretSize = 32
	conferencePassSize   = 80
)

// A Conference is what a CallRecord says of a call of many. A record with the status
// CallStarting lets its readers join; its author is the host. Readers of before see a call.
type Conference struct {
	Secret    []byte `cbor:"1,keyasint,omitempty"` // with CallStarting alone. It is no key of speech.
	Pass      []byte `cbor:"2,keyasint,omitempty"` // between two: the host's signature for the reader
	Invite    bool   `cbor:"3,keyasint,omitempty"` // to one that has begun before
	Broadcast bool   `cbor:"4,keyasint,omitempty"`
	Video     bool   `cbor:"5,keyasint,omitempty"`
}

func (c *Conference) fits(status CallStatus) bool {
	switch {
	case c == nil:
		return true
	case status != CallStarting:
		return len(c.Secret)+len(c.Pass) == 0 && !c.Invite
	}
	return len(c.Secret) == conferenceSecretSize && (len(c.Pass) == 0 || len(c.Pass) == conferencePassSize)
}
