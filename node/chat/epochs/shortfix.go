package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
)

// Shortest returns a live location in its compact encoding, if all devices of an epoch (the
// period of one conversation key) understand that. It returns any other message unchanged.
func (ep *Epochs) Shortest(e envelope.EpochID, in envelope.Inner) envelope.Inner {
	short, ok := content.Shorten(in)
	if !ok {
		return in
	}
	info, held := ep.Ring.Info(e)
	if !held || slices.ContainsFunc(info.Members, func(m envelope.Member) bool {
		return m.Device != ep.Device && !ep.Cfg.Roster.Understands(m.User, uint64(content.TypeShortFix))
	}) {
		return in
	}
	return short
}
