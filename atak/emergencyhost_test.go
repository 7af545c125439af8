package atak

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/hq"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// A ruledAccount is a gateway user of whom only the policy is used.
type ruledAccount struct {
	emergencyAccount
	members, exporting []PersonID
}

func (a ruledAccount) Gateways(of PersonID) []PersonID {
	if slices.Contains(a.members, of) {
		return []PersonID{"tower"}
	}
	return nil
}

func (a ruledAccount) ExportsEmergencies(of PersonID) bool { return slices.Contains(a.exporting, of) }

func newRuledHost(exportedSince time.Time) *emergencyHost {
	account := ruledAccount{members: []PersonID{"alice", "bob", "dave"}, exporting: []PersonID{"alice", "dave"}}
	gates := Gates{Tracks: func(of PersonID) bool { return of != "dave" }}
	return &emergencyHost{
		gatewayHost: &gatewayHost{Gates: gates, user: account, self: Person{ID: "tower"}}, account: account, env: &environment{cfg: Config{Now: time.Now}},
		groups: []Group{{In: "all", Everybody: true}, {In: "camp"}, {In: "patrol"}}, room: "camp", export: roomExport{Since: exportedSince}, hasGateway: true,
	}
}

func TestWhichAlertsLeave(t *testing.T) {
	now := time.Now()
	h := newRuledHost(now.Add(-time.Hour))
	for name, c := range map[string]struct {
		author   PersonID
		in       ConversationID
		kind     string
		age      time.Duration
		withheld string
		told     bool
	}{
		"for everybody":            {"alice", "all", "b-a-o-tbl", 0, "", true},
		"for the gateway":          {"alice", "with alice", "b-a-o-tbl", 0, "", true},
		"for a room":               {"alice", "patrol", "b-a-o-tbl", 0, "addressed neither", true},
		"a geofence":               {"alice", "all", "b-a-g", 0, "no call for help", false},
		"without the option":       {"bob", "all", "b-a-o-tbl", 0, "tak-emergencies", true},
		"no member":                {"carol", "all", "b-a-o-tbl", 0, "tak-gateway", false},
		"no member, directly":      {"carol", "with carol", "b-a-o-tbl", 0, "tak-gateway", true},
		"the exported room":        {"carol", "camp", "b-a-g", 0, "", false},
		"before the room's export": {"alice", "camp", "b-a-o-tbl", 2 * time.Hour, "raise it again", true},
	} {
		body, err := object.Pack(stream.Now("help", c.kind, time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		author := Person{ID: c.author, In: ConversationID("with " + c.author)}
		e := h.alert(Emergency{Item: Item{In: c.in, Space: object.Space, Key: "help", Body: body, Personal: true, Author: author}, Arrived: now.Add(-c.age)})
		if (e.Withheld == "") != (c.withheld == "") || !strings.Contains(e.Withheld, c.withheld) {
			t.Errorf("%s: withheld because %q, want %q", name, e.Withheld, c.withheld)
		}
		if e.Tell != c.told {
			t.Errorf("%s: its sender is told = %v, want %v", name, e.Tell, c.told)
		}
	}
}

// A rowStore keeps the rows of one table.
type rowStore struct {
	hq.Store
	rows map[string]string
}

func (s rowStore) Get(_, key string) string                { return s.rows[key] }
func (s rowStore) SetAll(_ string, rows map[string]string) { maps.Copy(s.rows, rows) }

func TestAnAlertFromBeforeItsRoomsExportStaysInside(t *testing.T) {
	body, err := object.Pack(stream.Now("help", "b-a-o-tbl", time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	for _, exportedAtFirstRun := range []bool{false, true} {
		store, raised := rowStore{rows: map[string]string{}}, time.Now().Add(-time.Hour)
		sos := Emergency{Episode: 1, Raised: raised, Arrived: raised}
		sos.Item = Item{In: "camp", Space: object.Space, Key: "help", Body: body, Personal: true, Author: Person{ID: "carol"}, Changed: raised}
		judge := func(exports bool) hq.Emergency {
			h := newRuledHost(time.Time{})
			h.exports = exports
			h.noteExport(store, []Emergency{sos})
			return h.alert(sos)
		}
		judge(exportedAtFirstRun)
		for _, when := range []string{"at the export", "after a move"} {
			e := judge(true)
			if !strings.Contains(e.Withheld, "raise it again") || !e.Tell {
				t.Errorf("%s: withheld because %q, told = %v; want it withheld and its sender told", when, e.Withheld, e.Tell)
			}
			if endFollows := e.Inherited && e.UID == "help"; endFollows != exportedAtFirstRun {
				t.Errorf("%s: its end follows = %v, want %v", when, endFollows, exportedAtFirstRun)
			}
			sos.Arrived, sos.Item.Changed = time.Now(), time.Now()
		}
		sos.Episode++
		if e := judge(true); e.Withheld != "" {
			t.Errorf("raised again: withheld because %q, want it to leave", e.Withheld)
		}
	}
}

func TestAMedevacHasAMarkerOnlyIfItsSenderMaySharePositions(t *testing.T) {
	for sender, want := range map[PersonID]bool{"alice": true, "dave": false} {
		report := Message{ID: "1", Peer: Person{ID: sender}, Group: Person{In: "all"}, Text: "MEDEVAC REPORT", Symbol: &cot.Event{Type: object.NineLine}}
		if got := newRuledHost(time.Time{}).medevac(Emergency{Report: report}).Marker != nil; got != want {
			t.Errorf("%s: has a marker = %v, want %v", sender, got, want)
		}
	}
}
