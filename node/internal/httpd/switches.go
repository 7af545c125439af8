package httpd

import (
	"net/http"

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

func (s Switch) check(p chat.Policy) error {
	if s.PerItem {
		return nil
	}
	if group := s.offBy(p); group != "" {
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
