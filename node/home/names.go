package home

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"outrider/mesh/identity"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// ErrExists means that the thing exists already.
var ErrExists = errors.New("exists already")

// A TakenName is the error for a user name that is already in use. Partitioned nodes can still
// give two users the same name, and IDs then tell them apart.
type TakenName struct {
	here, open bool      // the name's holder is hosted on this node; the holder's join link is unused
	revoked    bool      // the name belonged to a revoked user
	ended      time.Time // when the holder's certificate expired, if it has
}

func (e *TakenName) Error() string {
	switch {
	case e.revoked:
		return "home: a user of that name was revoked, and a name is never given to another person; nothing was changed"
	case e.here:
		return "home: a user of that name lives on this node already; nothing was changed"
	case e.open:
		return "home: a link for a user of that name was made already and nobody has used it; nothing was changed"
	case !e.ended.IsZero():
		return "home: a user of that name is in the network; their certificate ended on " + e.ended.Format(time.DateOnly) + "; nothing was changed"
	}
	return "home: a user of that name is in the network already; nothing was changed"
}

// Hint suggests the commands that the user may have meant.
func (e *TakenName) Hint() string {
	switch {
	case e.here:
		return "after a forgotten password: outrider user code NAME; for another person choose another name"
	case !e.ended.IsZero():
		return "it renews itself when their node meets another one, or at once by outrider admit renew; after a lost node: outrider user add NAME --again; for another person choose another name"
	}
	return "a new link for the same person: outrider user add NAME --again; for another person choose another name"
}

// Is makes the error match ErrExists.
func (e *TakenName) Is(err error) bool { return err == ErrExists }

// FreeName returns a *TakenName if the name belongs to a current, invited or revoked user. That
// includes a user added here who is not yet in r, the roster of the network's members. A nil r
// accepts any name. The caller holds the lock that Act takes, so that two actions cannot take
// the same name.
func (h *Home) FreeName(name string, r *roster.Roster) error {
	if r == nil {
		return nil
	}
	taken := r.Holders(name)
	for _, p := range h.Unpublished() {
		if id, given, ok := r.NameIn(p.Payload); ok && !r.Met(id) && typed.SameName(given, name) {
			taken = append(taken, id)
		}
	}
	for id, given := range h.pendingNames {
		switch {
		case r.Met(id):
			delete(h.pendingNames, id) // the roster knows the user now
		case typed.SameName(given, name):
			taken = append(taken, id)
		}
	}
	if len(taken) == 0 {
		if len(r.Gone(name)) > 0 {
			return &TakenName{revoked: true}
		}
		return nil
	}
	u, known := r.User(taken[0])
	here := slices.ContainsFunc(taken, h.Hosts)
	e := &TakenName{here: here, open: !here && !known}
	if u.Ended {
		e.ended = u.Until
	}
	return e
}

// reserveName reserves a name until the roster knows its user. The caller holds the lock that
// Act takes.
func (h *Home) reserveName(id identity.UserID, name string) {
	if h.pendingNames == nil {
		h.pendingNames = map[identity.UserID]string{}
	}
	h.pendingNames[id] = name
}

// CheckName rejects user names that could not be told apart on a screen or typed on a command line.
func CheckName(name string) error {
	switch {
	case name == "" || strings.TrimSpace(name) != name:
		return errors.New("home: the user name must not be empty or start or end with a space")
	case len(name) > roster.MaxName:
		return fmt.Errorf("home: the user name has %d bytes, at most %d are allowed", len(name), roster.MaxName)
	}
	if _, err := identity.ParseUserID(name); err == nil {
		return fmt.Errorf("home: the user name %s reads as an identifier, and would be taken for one; choose another", name)
	}
	for _, r := range name {
		allowed := unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) || strings.ContainsRune(" .-_'", r)
		if !allowed || !identity.IsGraphic(r) {
			return fmt.Errorf("home: the user name holds %U, use letters, digits, spaces and .-_'", r)
		}
	}
	return nil
}
