package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
)

// Shortest returns the shortest form of a message that all readers of an epoch understand.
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
