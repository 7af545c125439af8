package obligations

import (
	"slices"
	"strconv"
	"time"

	"outrider/atak/object"
	"outrider/mesh/identity"
	"outrider/node/api/objects"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/messaging/emergency"
)

// endedFor is how long the end of an emergency is listed after it arrived.
const endedFor = 10 * time.Minute

// active returns the emergencies among personal items, the newest first. One that was sent to
// several conversations counts once.
func active(items []chat.Item) (out []chat.Item) {
	at := map[string]int{}
	for _, i := range slices.Backward(items) {
		if mapView(i).Kind != string(object.Emergency) {
			continue
		}
		if n, listed := at[emergency.ID(i)]; listed {
			out[n].Since = min(out[n].Since, i.Since)
			continue
		}
		at[emergency.ID(i)] = len(out)
		out = append(out, i)
	}
	return out
}

// mapView returns an item as the map gets it. The result has no kind unless it is a valid object.
func mapView(i chat.Item) wire.Object {
	o, _ := objects.Changed(chat.Update{Kind: chat.UpdateItem, Item: &chat.ItemChange{Item: i}})
	return o
}

// listEmergencies takes personal items by ascending version.
func listEmergencies(items []chat.Item, now time.Time) wire.Obligations {
	out := wire.Obligations{Obligations: []wire.Obligation{}, Ended: []wire.Obligation{}}
	listed := map[identity.UserID]bool{}
	for _, i := range active(items) {
		listed[i.Author.ID] = true // an SOS that a newer one replaces has not ended
		o := wire.Obligation{ID: emergency.ID(i), Kind: Emergency, From: person(i.Author), Time: wire.At(i.Changed), Emergency: new(mapView(i))}
		for _, a := range emergency.Answers(i, items) {
			o.Answers = append(o.Answers, wire.EmergencyAnswer{
				Person: person(a.Author), Answer: emergency.AnswerKind(a), Time: wire.At(a.Came), Pending: len(a.Reached) < a.Readers,
			})
		}
		out.Obligations = append(out.Obligations, o)
	}
	for _, i := range slices.Backward(items) {
		if i.Space != object.Space || !i.Deleted || i.Author.Self || listed[i.Author.ID] || now.Sub(i.Came) >= endedFor {
			continue
		}
		listed[i.Author.ID] = true
		id := emergency.ID(i) + strconv.FormatUint(i.Version, 36)
		out.Ended = append(out.Ended, wire.Obligation{ID: id, Kind: ended, From: person(i.Author), Time: wire.At(i.Changed)})
	}
	return out
}
