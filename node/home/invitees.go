package home

import (
	"errors"

	"outrider/mesh/identity"
	"outrider/offline/roster"
	"outrider/offline/typed"
)

// An Invitee is a user whose link was made here.
type Invitee struct {
	User  identity.UserID
	Name  string
	Chain identity.Chain
}

// InvitedMany is Invited for several users, in one write.
func (h *Home) InvitedMany(by identity.PrivateKey, all []Invitee) error {
	err := h.change(func() (err error) {
		for _, u := range all {
			err = errors.Join(err, h.publishName(by, u.User, u.Name), h.publish(roster.Certificate(u.Chain)))
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, u := range all {
		h.reserveName(u.User, u.Name)
	}
	return nil
}

// FreeNames is FreeName for several names, and lists the network's names only once.
func (h *Home) FreeNames(names []string, r *roster.Roster) error {
	used := map[string]bool{}
	for id, name := range h.pendingNames {
		used[typed.NameKey(name)] = true
		if r.Met(id) {
			delete(h.pendingNames, id)
		}
	}
	for _, p := range h.Unpublished() {
		_, name, _ := r.NameIn(p.Payload)
		used[typed.NameKey(name)] = true
	}
	for _, e := range r.Enrolments() {
		used[typed.NameKey(e.Name)] = true
	}
	for _, u := range r.Users() {
		used[typed.NameKey(u.Name)] = true
	}
	for _, name := range names {
		if used[typed.NameKey(name)] || len(r.Gone(name)) > 0 {
			if err := h.FreeName(name, r); err != nil {
				return err
			}
		}
	}
	return nil
}
