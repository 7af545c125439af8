package configlink

import (
	"errors"
	"net/http"
	"slices"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/fleet"
	"outrider/node/fleet/note"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/rules"
	"outrider/offline/deeplink"
	"outrider/store"
)

func refused(code, message, hint string) error {
	return &wire.Error{Status: http.StatusUnprocessableEntity, Code: code, Message: message + "; nothing was changed", Hint: hint}
}

var (
	errNeedsPassword = refused("link_password", "this link has a password", "ask the admin who made it")
	errSignerRemoved = refused("link_signer", "the admin who signed this link has been removed", "ask another admin for a new link")
)

// refusals gives each reason its own code, for the web app to translate. The first match counts.
var refusals = []struct {
	causes []error
	answer error
}{
	{[]error{errSignerRemoved}, errSignerRemoved},
	{[]error{deeplink.ErrTruncated}, refused("link_truncated", "the end of this link is missing", "copy all of it, or use the QR code or file")},
	{[]error{deeplink.ErrNoLink, deeplink.ErrIsJoin, deeplink.ErrTwoLinks}, refused("link_other", "this is not a config link", "give exactly one link from the admin page")},
	{[]error{deeplink.ErrForeign, identity.ErrForeign}, refused("link_foreign", "this link belongs to another network", "open it at a node of that network")},
	{[]error{deeplink.ErrExpired, identity.ErrExpired}, refused("link_expired", "this link has expired", "ask for a new one, or check this node's clock")},
	{[]error{identity.ErrNotYetValid, mesh.ErrLater}, refused("link_early", "this node cannot verify the link yet", "check its clock, or try another node")},
	{[]error{fleet.ErrSuperseded, rules.ErrConfigOlder, rules.ErrConfigWithdrawn}, refused("link_superseded", "a newer change has replaced this link", "")},
	{
		[]error{deeplink.ErrDamaged, deeplink.ErrIssuer, identity.ErrSignature, identity.ErrRole, identity.ErrMalformed, note.ErrMalformed},
		refused("link_altered", "this link was altered or damaged after it was signed", "get it again from the admin"),
	},
	{[]error{deeplink.ErrPassword}, &chat.Plain{Text: "the link's password is wrong", Is: chat.ErrPassword}},
	{[]error{mesh.ErrFull, mesh.ErrStoreFull, store.ErrFull}, chat.ErrFull},
}

func refusal(err error) error {
	for _, r := range refusals {
		if slices.ContainsFunc(r.causes, func(cause error) bool { return errors.Is(err, cause) }) {
			return r.answer
		}
	}
	return apierr.FolderError(err)
}
