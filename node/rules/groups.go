package rules

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

// Groups returns the security groups in chat's words. Being in one lets a user read, so
// who is disputed is in none, and there are none while a lost policy may have taken
// people out of the rest.
func (r *Rules) Groups() (out []chat.SecurityGroup) {
	st := r.State()
	if st.Lost {
		return nil
	}
	for _, g := range st.Groups {
		s := chat.SecurityGroup{Name: g.Group, Rest: g.Group == policy.Default}
		s.Members = slices.DeleteFunc(slices.Clone(g.Members), func(u identity.UserID) bool {
			_, disputed := slices.BinarySearchFunc(g.Disputed, u, identity.UserID.Compare)
			return disputed
		})
		if s.Rest {
			for _, other := range st.Groups {
				s.Except = append(s.Except, other.Members...)
			}
			slices.SortFunc(s.Except, identity.UserID.Compare)
		}
		out = append(out, s)
	}
	return out
}
