package apierr

import (
	"errors"
	"regexp"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/node/warden"
	"outrider/offline/deeplink"
)

// sentences are what people are told where the chain of causes would be a
// programmer's. The first that matches wins.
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

// silent are classes whose text adds nothing to the cause they stand beside.
var silent = []error{ErrConfig, ErrLink, ErrLoopback, ErrConflict, ErrNoNetwork, chat.ErrPassword, chat.ErrState, chat.ErrInvalid}

// packages are names of ours that begin errors and say nothing to a person.
var packages = regexp.MustCompile(`(^|: )(?:(?:admin|api|atak|carry|chat|compliance|config|coresync|deeplink|home|identity|kdf|node|policy|roster|rules|store|uplink): )+`)

// Sentence is an error as people read it: one sentence for what everybody
// meets, else the causes without the names of packages and classes.
func Sentence(err error) string {
	for _, s := range sentences {
		if errors.Is(err, s.is) {
			return s.text
		}
	}
	text := err.Error()
	for _, class := range silent {
		text = strings.TrimSuffix(strings.TrimPrefix(text, class.Error()+": "), ": "+class.Error())
	}
	return Plain(text)
}

// Plain leaves the names of packages out of an error's text.
func Plain(text string) string { return packages.ReplaceAllString(text, "$1") }
