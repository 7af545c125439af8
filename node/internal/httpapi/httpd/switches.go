package httpd

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

// A Switch is a policy option that governs a route.
type Switch struct {
	Name string // as in policy.Table
	// PerItem means that the service applies the option to each message, object or frame,
	// and the route stays open for those that it does not affect.
	PerItem bool

	content chat.Type                // reported as error.type
	offBy   func(chat.Policy) string // the security group that turns it off, or ""

	granted func(identity.UserID) bool // in place of offBy; see Granted
}

// The options that close a route while they are off.
var (
	Files      = Switch{Name: "files", content: chat.TypeFile, offBy: func(p chat.Policy) string { return p.NoFiles }}
	SavedFiles = Switch{Name: "files", content: chat.TypeSaved, offBy: Files.offBy}
	Location   = Switch{Name: "location", content: chat.TypeLocation, offBy: func(p chat.Policy) string { return p.NoLocation }}
	Objects    = Switch{Name: "location", content: chat.TypeItem, offBy: Location.offBy}
	Map        = Switch{Name: "map", content: chat.TypeItem, offBy: func(p chat.Policy) string { return p.NoMap }}
	Audio      = Switch{Name: "audio", offBy: func(p chat.Policy) string { return p.NoAudio }}
	Video      = Switch{Name: "video", offBy: func(p chat.Policy) string { return p.NoVideo }}
	Typing     = Switch{Name: "typing", offBy: func(p chat.Policy) string { return p.NoTyping }}
	ATAK       = Switch{Name: "atak", offBy: func(p chat.Policy) string { return p.NoATAK }}
)

// PerItem declares an option that the service applies: see [Switch.PerItem].
func PerItem(name string) Switch { return Switch{Name: name, PerItem: true} }

// Granted declares an option that is off for all but the users to whom a policy grants it.
func Granted(name string, to func(identity.UserID) bool) Switch {
	return Switch{Name: name, granted: to}
}

func (s Switch) check(c Caller) error {
	switch {
	case s.PerItem, s.granted != nil && s.granted(c.User):
		return nil
	case s.granted != nil:
		return OptionOff(s.Name, "default")
	}
	if group := s.offBy(c.Policy); group != "" {
		return &chat.PolicyError{Group: group, Type: s.content, Switch: s.Name}
	}
	return nil
}

// OptionOff refuses a request because of an option that chat.Policy does not have.
func OptionOff(name, group string) error {
	f := Fail(http.StatusForbidden, "policy", "a policy does not allow this", "ask an admin about the policy option --"+name)
	f.Group = group
	return f
}
