package tak

import (
	"cmp"

	"outrider/atak"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/messaging/fieldreport"
)

// withSymbol converts a message for one reader, and adds the marker of a report. A message with a
// caveat gets none, since a marker cannot carry the warning.
func (b *Bridge) withSymbol(reader identity.UserID, m chat.Message) atak.Message {
	out := b.viewOf(reader, m)
	symbol := fieldreport.Event(m)
	if symbol != nil && out.Caveat == "" && b.barringGroup(reader) == "" && b.barringGroup(m.From.ID) == "" {
		out.Symbol = symbol
	}
	return out
}

// reportMark returns the mark that a connecting client gets for a text, if any.
func (b *Bridge) reportMark(reader identity.UserID, m chat.Message) (atak.Message, bool) {
	if m.Type != chat.TypeText || b.node.Now().Sub(cmp.Or(m.Edited, m.Sent)) > fieldreport.MaxSymbolLife {
		return atak.Message{}, false
	}
	mark := b.withSymbol(reader, m)
	mark.Kind = atak.Mark
	// A recalled text is erased, so any urgent one may have been a report that the client still shows.
	mark.Gone = m.State == chat.StateRecalled && m.Precedence >= bundle.Immediate
	return mark, mark.Gone || mark.Symbol != nil && mark.Symbol.Stale.After(b.node.Now())
}
