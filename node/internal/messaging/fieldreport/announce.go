package fieldreport

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/position"
)

// minMove is how many metres a CASEVAC marker must move to be announced again. A marker that
// follows a GPS receiver would otherwise alert with every fix.
const minMove = 50

// A Sender is an unlocked user.
type Sender interface {
	Send(context.Context, chat.Draft) (chat.Message, error)
	Talk() chat.Talk
}

// PutObject stores an item. If it is a new or changed CASEVAC marker, PutObject also sends a MEDEVAC
// report to the same conversation, because items alert nobody. After an error, repeating the call
// sends whichever of the two is missing.
func PutObject(ctx context.Context, user Sender, d chat.ItemDraft) (chat.Item, error) {
	items := user.Talk().Items()
	e, isCasevac := casevacIn(d)
	if !isCasevac {
		return items.Put(ctx, d)
	}
	before, err := items.List(ctx, d.Space, d.Key)
	if err != nil {
		return chat.Item{}, err
	}
	d.Precedence = max(d.Precedence, bundle.Immediate)
	item, err := items.Put(ctx, d)
	if err != nil {
		return item, err
	}
	ctx = context.WithoutCancel(ctx) // a client that disconnects now must not leave a silent marker
	text := announcement(&e, item)
	existed := slices.ContainsFunc(before, func(old chat.Item) bool { return old.In == item.In && !old.Deleted })
	if existed && isAnnounced(ctx, user.Talk().Find(), item, parse(text)) {
		return item, nil
	}
	// Relayed keeps the text off a room's unencrypted bridge, which the marker does not cross either.
	_, err = user.Send(ctx, chat.Draft{To: item.In, Text: text, Precedence: bundle.Flash, Ask: true, Relayed: true, Once: versionKey(item), Request: medevac.Name})
	if item.Readers == 0 && errors.Is(err, chat.ErrRoomState) { // a user who is alone can store markers, but has nobody to write to
		return item, nil
	}
	return item, err
}

// versionKey is an idempotency key, so that one version of a marker is announced once, also if it
// comes from two clients at the same time.
func versionKey(item chat.Item) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", item.In, item.Version, item.Key))
	return hex.EncodeToString(sum[:16])
}

func casevacIn(d chat.ItemDraft) (cot.Event, bool) {
	if d.Space != object.Space {
		return cot.Event{}, false
	}
	e, err := object.Unpack(d.Key, d.Body)
	return e, err == nil && e.Type == object.NineLine
}

func announcement(e *cot.Event, item chat.Item) string {
	a := fromCasevac(e)
	a[callsignLabel] = cmp.Or(a[callsignLabel], item.Author.Name)
	a[timeLabel] = dateTimeGroup(item.Changed)
	return format(medevac, a) + "\n" + markerLabel + ": " + oneLine(item.Key)
}

// isAnnounced reports whether the newest report about a marker makes the same request as next.
// In doubt it returns false: a second alert is better than none.
func isAnnounced(ctx context.Context, find chat.Finder, item chat.Item, next *wire.Report) bool {
	found, _, err := find.Search(ctx, chat.Search{Query: medevac.Name + " " + markerLabel, In: item.In, Limit: chat.MaxPage})
	if err != nil {
		return false
	}
	for _, m := range found {
		if last := parse(m.Text); last != nil && last.Marker == next.Marker {
			return m.State != chat.StateFailed && sameRequest(last, next)
		}
	}
	return false
}

func sameRequest(a, b *wire.Report) bool {
	from, _, _ := placeOf(a)
	to, _, _ := placeOf(b)
	moved, _ := position.Between(from.Lat, from.Lon, to.Lat, to.Lon)
	return moved < minMove && slices.EqualFunc(a.Lines, b.Lines, func(x, y wire.ReportLine) bool {
		return x == y || x.Label == y.Label && (x.Label == timeLabel || x.Label == locationLabel)
	})
}
