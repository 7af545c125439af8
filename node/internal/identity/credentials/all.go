package credentials

import (
	"errors"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/warden"
)

// OfNode lists the admin's tokens and the credentials of all hosted users. After an error it
// also returns what it could list.
func OfNode(h *home.Home, s Source) (all []Credential, err error) {
	w := warden.Of(h)
	tokens, err := w.Tokens()
	for _, token := range tokens {
		all = append(all, Credential{
			Credential: wire.Credential{ID: token.ID(), Kind: AdminToken},
			End:        func() error { return w.RevokeTokens(func(t warden.Token) bool { return t.Hash == token.Hash }) },
		})
	}
	hosted, _ := h.Accounts.Users() // from memory
	for _, user := range hosted {
		list, failed := s.Credentials(user)
		all = append(all, list...)
		err = errors.Join(err, failed)
	}
	return all, err
}
