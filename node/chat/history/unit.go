package history

import (
	"encoding/hex"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// Track distinguishes the live tracks of one device. It returns nil for the first track,
// otherwise the track's number as one byte.
func (r *Record) Track() []byte {
	if len(r.Unit) == 0 || r.Unit[0] == 0 {
		return nil
	}
	return r.Unit[:1]
}

// Location is the position of a row, nil if it has none.
func (r *Record) Location() *chat.Location {
	l := chat.LocationView(r.Loc)
	if l != nil && l.Live {
		l.Unit = content.ParseUnit(r.Unit)
		l.Device = hex.EncodeToString(append(r.From[:4:4], r.Track()...))
	}
	return l
}

// Updates tells whether a live position continues the share of an earlier one, and so is not a new message.
func (r *Record) Updates(old *Record) bool {
	was, err := content.ParseLocation(old.Loc)
	return err == nil && r.Prec <= old.Prec && (was.Valid == 0 || r.SentMS-r.Ahead < int64(was.Time)+int64(was.Valid)*1000)
}

// ContinueShare gives a new live position the place in the conversation of the one that it
// replaces, if both belong to one share. Call it before History.Put.
func (r *Record) ContinueShare(old *Record) {
	r.roundSkew(old.arrivalSkewMS()) // so that the fixes keep their order
	if r.Updates(old) && !old.Unlisted {
		r.Order = old.Order
		r.ShareMS = max(1, old.ShareMS+r.SentMS-old.SentMS)
	}
}
