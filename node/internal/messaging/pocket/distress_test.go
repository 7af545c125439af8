package pocket

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/node/chat"
)

const jsonFix = `"timestamp":"2023-11-14T22:13:20Z","coords":{"latitude":46.5,"longitude":7}`

var alarmTime = time.Unix(1700003600, 0)

var alarms = []struct {
	parse             parser
	query, body, want string
}{
	{parseTraccar, form + "&alarm=sos", "", "46.5, 1h0m0s old"},
	{parseTraccar, "", form + "&alarm=SOS\n", "46.5, 1h0m0s old"},
	{parseTraccar, "", form + "&alarm=lowBattery%2CfallDown", "46.5, 1h0m0s old"},
	{parseTraccar, "", `{"location":{` + jsonFix + `,"extras":{"alarm":"sos"}}}`, "46.5, 1h0m0s old"},
	{parseTraccar, "", `{"location":{` + jsonFix + `,"alarm":"sos"}}`, "46.5, 1h0m0s old"},
	{parseTraccar, "alarm=sos", `{"location":{` + jsonFix + `}}`, "46.5, 1h0m0s old"},
	{parseTraccar, "lat=46.5&lon=7&alarm=sos", "", "46.5, 0s old"},
	{parseTraccar, "lat=46.5&lon=7&timestamp=1800000000&alarm=sos", "", "46.5, 0s old"},
	{parseTraccar, "", "id=1&alarm=sos", "no fix"},
	{parseTraccar, "", "id=%zz&alarm=sos", "no fix"},
	{parseTraccar, "", "lat=0&lon=0&alarm=sos", "no fix"},
	{parseTraccar, "", "lat=91&lon=7&alarm=sos", "no fix"},
	{parseTraccar, "", form + "&valid=false&alarm=sos", "no fix"},
	{parseTraccar, "", `{"alarm":1,"location":{"timestamp":"soon","extras":{"alarm":"sos"}}}`, "no fix"},
	{parseOwnTracks, "", `{"_type":"location","lat":46.5,"lon":7,"tst":1700000000,"alarm":"sos"}`, "46.5, 1h0m0s old"},
	{parseOwnTracks, "", `{"_type":"location","t":"u","SSID":"a&alarm=sos&b"}`, "no alarm"},
	{parseTraccar, "", form + "&alarm=lowBattery", "no alarm"},
	{parseTraccar, "", "id=sos&alarm=", "no alarm"},
}

func TestDistressInEveryEncoding(t *testing.T) {
	for _, c := range alarms {
		got := "no fix"
		if !isDistress(c.query, []byte(c.body)) {
			got = "no alarm"
		} else if l := distressFix(c.parse, c.query, []byte(c.body), alarmTime); l != nil {
			got = fmt.Sprintf("%v, %v old", l.Lat, alarmTime.Sub(l.Fix.At))
		}
		if got != c.want {
			t.Errorf("%s %s: got %s, want %s", c.query, c.body, got, c.want)
		}
	}
}

// ownItems keeps the current version of each of one user's items.
type ownItems struct {
	chat.Items
	now  time.Time
	list []chat.Item
}

func (o *ownItems) List(_ context.Context, _, key string) ([]chat.Item, error) {
	return slices.DeleteFunc(slices.Clone(o.list), func(i chat.Item) bool { return key != "" && i.Key != key }), nil
}

func (o *ownItems) Put(_ context.Context, d chat.ItemDraft) (chat.Item, error) {
	o.list = slices.DeleteFunc(o.list, func(i chat.Item) bool { return i.Key == d.Key })
	if len(d.Body) > 0 {
		o.list = append(o.list, chat.Item{Key: d.Key, Personal: d.Personal, Author: chat.Person{Self: true}, Since: uint64(o.now.UnixMilli())})
	}
	return chat.Item{}, nil
}

func TestLaterAlarmReplacesTheEmergency(t *testing.T) {
	items := new(ownItems)
	for _, c := range []struct{ at, raised time.Duration }{{0, 0}, {realertAfter - time.Second, 0}, {realertAfter, realertAfter}} {
		items.now = alarmTime.Add(c.at)
		if err := raiseDistress(t.Context(), items, "Ann", nil, items.now); err != nil {
			t.Fatal(err)
		}
		if want := uint64(alarmTime.Add(c.raised).UnixMilli()); len(items.list) != 1 || items.list[0].Since != want {
			t.Errorf("after %v: got %+v, want one emergency since %d", c.at, items.list, want)
		}
	}
}

func FuzzDistress(f *testing.F) {
	for _, c := range alarms {
		f.Add([]byte(c.body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if !isDistress("alarm=sos", body) {
			t.Error("got no alarm, want that of the query whatever the body is")
		}
		if l := distressFix(parseTraccar, "", body, alarmTime); l != nil && l.Fix.At.After(alarmTime) {
			t.Errorf("got a fix at %v, want none after %v", l.Fix.At, alarmTime)
		}
	})
}
