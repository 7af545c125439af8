package apierr

import (
	"errors"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/mesh/lazyregexp"
	"outrider/node/chat"
	"outrider/node/warden"
	"outrider/offline/deeplink"
)

// sentences holds user-facing texts for errors whose chain of causes would make sense only to a
// programmer. The first match wins.
var sentences = []struct {
	is   error
	text string
}{
	{ErrAdminPassword, "the admin password is wrong; nothing was changed"},
	{warden.ErrSecondNeeded, warden.ErrSecondNeeded.Error()},
	{warden.ErrSecond, warden.ErrSecond.Error()},
	{warden.ErrPaperOnly, warden.ErrPaperOnly.Error()},
	{ErrNotAdmin, strings.TrimPrefix(ErrNotAdmin.Error(), "api: ")},
	{deeplink.ErrTwoLinks, "there are two different links in it: keep the one that is meant and delete the other"},
	{deeplink.ErrIsTeam, "this link is for a team; use it with: outrider join --as NAME"},
	{deeplink.ErrNoLink, "this is not an Outrider join link or policy link"},
	{deeplink.ErrDamaged, "the link is damaged or incomplete: copy all of it again"},
	{deeplink.ErrPassword, "wrong password: it does not open this link; nothing was changed"},
	{kdf.ErrDamaged, "the keys are damaged on the node's disk, both copies of them; no password opens them"},
	{identity.ErrForeign, "it is signed by an admin of another network"},
}

// omittedClasses are sentinel errors whose text adds nothing to the cause that accompanies them.
var omittedClasses = []error{ErrConfig, ErrLink, ErrLoopback, ErrConflict, ErrNoNetwork, chat.ErrPassword, chat.ErrState, chat.ErrInvalid}

// packagePrefixes matches the package names that prefix our errors, which mean nothing to a user.
var packagePrefixes = lazyregexp.New(`(^|: )(?:(?:admin|api|atak|carry|chat|compliance|config|coresync|deeplink|home|identity|kdf|node|policy|roster|rules|store|uplink): )+`)

// Sentence returns the user-facing text of an error: a fixed sentence for a common error, and
// otherwise the chain of causes without package names and uninformative sentinels.
func Sentence(err error) string {
	for _, s := range sentences {
		if errors.Is(err, s.is) {
			return s.text
		}
	}
	text := err.Error()
	for _, class := range omittedClasses {
		text = strings.TrimSuffix(strings.TrimPrefix(text, class.Error()+": "), ": "+class.Error())
	}
	return Plain(text)
}

// Plain removes package prefixes such as "chat: " from an error's text.
func Plain(text string) string { return packagePrefixes().ReplaceAllString(text, "$1") }
