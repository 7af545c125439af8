package pocket

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"outrider/atak/object"
	"outrider/node/chat"
	"outrider/node/internal/messaging/emergency"
)

const (
	// appEmergency begins the id of an emergency that a phone app has raised.
	appEmergency = "app-sos-"
	// realertAfter is the time in which further alarms count as repetitions of the first.
	realertAfter = 5 * time.Minute
)

// distressAlarms are those of Traccar's alarms that concern a person rather than the device.
var distressAlarms = []string{"sos", "falldown", "accident"}

// isDistress reports whether a report calls for help, in its query, its form or its JSON. It is
// separate from the parsers of positions, so that no fault in another field hides the alarm.
func isDistress(query string, body []byte) bool {
	var m struct {
		Alarm    string
		Location struct {
			Alarm  string
			Extras struct{ Alarm string }
		}
	}
	if json.Valid(body) {
		_ = json.Unmarshal(body, &m) // it skips fields of another type
	} else {
		query += "&" + string(body)
	}
	form, _ := url.ParseQuery(query) // it skips malformed parameters
	alarms := strings.Join(append(form["alarm"], m.Alarm, m.Location.Alarm, m.Location.Extras.Alarm), ",")
	return slices.ContainsFunc(strings.Split(alarms, ","), func(alarm string) bool {
		return slices.Contains(distressAlarms, strings.ToLower(strings.TrimSpace(alarm)))
	})
}

// distressFix returns the position of a call for help, or nil. Unlike an ordinary report, a
// form needs no timestamp: the OsmAnd protocol then means the present.
func distressFix(parse parser, query string, body []byte, now time.Time) *chat.Location {
	l, err := parse(query, body)
	if err != nil {
		l, _ = parse(fmt.Sprintf("%s&timestamp=%d", query, now.Unix()), body)
	}
	if l == nil || l.Lat == 0 && l.Lon == 0 {
		return nil
	}
	if l.Fix.At.After(now) {
		l.Fix.At = now
	}
	return l
}

// raiseDistress raises an emergency at l, which may be nil. As with the web app's button, a later
// alarm replaces the earlier emergency, so that it alerts everybody again.
func raiseDistress(ctx context.Context, items chat.Items, name string, l *chat.Location, now time.Time) error {
	earlier, err := items.List(ctx, object.Space, "")
	if err != nil {
		return err
	}
	earlier = slices.DeleteFunc(earlier, func(i chat.Item) bool {
		return !i.Personal || !i.Author.Self || i.Deleted || !strings.HasPrefix(i.Key, appEmergency)
	})
	for _, i := range earlier {
		raised := time.UnixMilli(int64(i.Since)) // versions are timestamps
		if !i.Failed && now.Sub(raised).Abs() < realertAfter {
			return nil
		}
	}
	if l == nil {
		l = &chat.Location{Fix: &chat.Fix{}}
	}
	if err := emergency.Raise(ctx, items, appEmergency+rand.Text()[:12], name, [2]float64{l.Lat, l.Lon}, l.Fix.At, now); err != nil {
		return err
	}
	for _, i := range earlier {
		// If this fails, both emergencies stand.
		_, _ = items.Put(ctx, chat.ItemDraft{To: i.In, Space: i.Space, Key: i.Key, Personal: true, Precedence: i.Precedence, TTL: object.AlertLife})
	}
	return nil
}
