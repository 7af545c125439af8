package identity

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
)

// A Conversation identifies a chat from one user's point of view: another person, or a group.
// It is comparable, and its zero value means none.
type Conversation struct {
	Kind ConversationKind
	ID   [16]byte // for a direct conversation, the other person's UserID
}

// A ConversationKind says how a conversation's membership is determined. Other than Direct, it
// has 1 to 15 lower-case letters and digits, and starts with a letter.
type ConversationKind string

// Direct is the kind of a conversation with one other person. It is empty because stored rows
// and encrypted messages omit it.
const Direct ConversationKind = ""

const (
	directText  = "dm"
	maxKindText = 15 // envelope.GroupConversation relies on it
)

// With returns the direct conversation with u.
func With(u UserID) Conversation { return Conversation{ID: u} }

// User returns the other person in a direct conversation, and zero for any other kind.
func (c Conversation) User() UserID {
	if c.Kind != Direct {
		return UserID{}
	}
	return c.ID
}

// IsZero reports whether c is unset.
func (c Conversation) IsZero() bool { return c == Conversation{} }

// Compare orders conversations: direct ones first, by person.
func (c Conversation) Compare(o Conversation) int {
	return cmp.Or(cmp.Compare(c.Kind, o.Kind), bytes.Compare(c.ID[:], o.ID[:]))
}

// String is the text form: the kind, a colon, and the id in base32.
func (c Conversation) String() string {
	return c.Kind.String() + ":" + idText.EncodeToString(c.ID[:])
}

func (k ConversationKind) String() string {
	if k == Direct {
		return directText
	}
	return string(k)
}

// Valid reports whether k is Direct or a well-formed kind.
func (k ConversationKind) Valid() bool {
	if k == directText || len(k) > maxKindText {
		return false
	}
	for i, c := range []byte(k) {
		if (c < 'a' || c > 'z') && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return true
}

// ParseConversation parses the result of String. It accepts any well-formed kind, including
// unknown ones.
func ParseConversation(s string) (c Conversation, err error) {
	kind, id, ok := strings.Cut(s, ":")
	kind = strings.ToLower(kind)
	switch {
	case !ok || kind == "":
		return c, fmt.Errorf("identity: parse conversation: want KIND:ID, such as %s:ID of a person: %w", directText, ErrMalformed)
	case kind != directText:
		c.Kind = ConversationKind(kind)
	}
	if !c.Kind.Valid() {
		return Conversation{}, fmt.Errorf("identity: parse conversation: a kind is a word of 1 to %d letters and digits: %w", maxKindText, ErrMalformed)
	}
	if err := parseID(c.ID[:], "conversation", id); err != nil {
		return Conversation{}, err
	}
	return c, nil
}

// MarshalText returns the text form.
func (c Conversation) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads the text form.
func (c *Conversation) UnmarshalText(b []byte) (err error) {
	*c, err = ParseConversation(string(b))
	return err
}
