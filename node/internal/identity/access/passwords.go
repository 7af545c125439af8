package access

import (
	"fmt"
	"net/http"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/roster"
)

// A PasswordRule judges new passwords. It does not depend on the data directory, which calls it.
type PasswordRule struct {
	Roster   *roster.Roster
	Policies Policies
}

// Check applies the user's policy to a new password. A suspended user sets none, so
// setup codes, invitations, recovery and linking stop before they change anything.
func (p PasswordRule) Check(user identity.UserID, password []byte) error {
	if suspended, _ := p.Roster.Suspended(user); suspended {
		return errSuspended
	}
	var lacks string
	switch rules := p.Policies.State().Policy(user).Switches; {
	case utf8.RuneCount(password) < int(rules.PasswordLength):
		lacks = fmt.Sprintf("at least %d characters", rules.PasswordLength)
	case classes(password) < int(rules.PasswordClasses):
		lacks = fmt.Sprintf("%d of these: lower case, upper case, digits, other characters", rules.PasswordClasses)
	default:
		return nil
	}
	return &wire.Error{Status: http.StatusBadRequest, Code: "password_rule", Message: "a policy requires a password with " + lacks, Hint: "choose another password"}
}

func classes(password []byte) int {
	seen := map[[3]bool]bool{}
	for _, r := range string(password) {
		seen[[3]bool{unicode.IsLower(r), unicode.IsUpper(r), unicode.IsDigit(r)}] = true
	}
	return len(seen)
}

// MayChangePassword refuses a user whose policy fixes their password.
func (g *Guard) MayChangePassword(user identity.UserID) error {
	if g.Rules(user).NoPasswordChange {
		return errNoChange
	}
	return nil
}
