// Package reports tests report forms on two phones, each with its own node.
package reports

import (
	"os"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }

// A squad has alice, who reports, and bob, whose phone lies on the table.
type squad struct {
	alice, bob     rig.Person
	sender, reader rig.Screen
}

func TestReports(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Admin("policy", "set", "supply", "--add", "alice", "--form", "Logstat/priority: Water <b>; Fuel=green|amber|red", "--tak-callsign", "alice=RAVEN")
	q := squad{alice, bob, alice.Phone(), bob.Phone()}
	q.sender.Must(q.sender.SetPosition(&[3]float64{48.137, 11.575, 5}))
	q.medevacFromAnyScreen()
	q.readAndTake()
	q.saluteFromTheChat()
	q.addedForm()
	q.casevacMarker()
	q.sender.Must(q.sender.Go("#/chats"))
	q.sender.Tap("a.row", "Everybody")
	q.medevac([3]string{"#compose-plus", "[data-report]", `[data-form="MEDEVAC"]`})
	q.reader.Must(q.reader.Wait("both MEDEVACs", `[...document.querySelectorAll('.report')].filter((e) => e.textContent.includes('smoke')).length === 2`))
}

// judge checks a screen. With PAGE_PICTURES, it also does so in each theme and at desk size.
func judge(s rig.Screen, name string) {
	s.Judge("report-" + name)
	if os.Getenv("PAGE_PICTURES") == "" {
		return
	}
	for _, theme := range []string{"day", "red", "night"} {
		s.Must(s.SetTheme(theme))
		s.Fits("report-" + name + "-" + theme)
		s.Must(s.Resize(1280, 800, false))
		s.Judge("report-" + name + "-desk-" + theme)
		s.Must(s.Resize(360, 740, true))
	}
}

const mapTab = `.nav-item[href="#/map"]`

// medevac requests the evacuation of one casualty at the sender's position, with lines 1 to 8.
// Three taps to the form, three answers and Send make seven taps, and the target is eight.
func (q squad) medevac(wayIn [3]string) {
	s := q.sender
	for _, selector := range wayIn {
		s.Tap(selector, "")
	}
	s.Shows("#report-place", "Your position")
	s.Tap(`[data-field="Security"] label`, "no enemy")
	s.Tap(`[data-field="Marking"] label`, "smoke")
	s.Tap(`[data-field="Nationality"] button`, "coalition military")
	judge(s, "form")
	s.Tap("#report-send", "Everybody")
}

func (q squad) medevacFromAnyScreen() {
	s := q.sender
	for _, screen := range []string{"chats", "people", "files", "more", "mesh", "status", "settings"} {
		s.Must(s.Go("#/" + screen))
		s.Shows(`#shell[data-screen="`+screen+`"] `+mapTab, "")
	}
	q.medevac([3]string{mapTab, "#map-add", `[data-report="MEDEVAC"]`})
	s.Shows(".bubble.flash .report", "32U PU 915")
	q.bob.Until(`\n2. Callsign: RAVEN\n3. Patients: 1 urgent\n4. Equipment: none\n5. Type: 1 litter\n6. Security: no enemy\n7. Marking: smoke\n8. Nationality: 1 coalition military\nTime: `,
		"--json", "--rooms", "form", "list")
}

func (q squad) readAndTake() {
	s := q.reader
	s.Tap("#alert-open", "")
	s.Shows(".report", "1 urgent")
	judge(s, "card")
	s.Tap(`.bubble [data-focus="taken"]`, "")
	q.sender.Shows(".report-status", "Taken by bob")
	q.sender.Shows(".report-said", "Taken: MEDEVAC from alice")
	s.Tap(`.report [data-focus="aloud"]`, "")
	s.Shows(".report-say", "ONE ALFA")
	judge(s, "aloud")
	s.Tap("dialog .close", "")
	s.Tap(`.report [data-focus="map"]`, "")
	s.Shows(".card.chosen:has(.mark-medevac)", "MEDEVAC alice")
	judge(s, "map")
	s.Tap("#map-add", "")
	judge(s, "add")
	s.Tap("dialog .close", "")
	q.bob.Until("MEDEVAC", "inbox", "search", "raven smoke")
}

func (q squad) openForm(name string) {
	q.sender.Tap("#compose-plus", "")
	q.sender.Tap("[data-report]", "")
	q.sender.Tap("[data-form]", name)
}

func (q squad) saluteFromTheChat() {
	s := q.sender
	q.openForm("SALUTE")
	s.Shows("#report-place", "enemy’s grid")
	s.Tap("#report-send", "")
	s.Shows("dialog .error", "Size")
	s.Must(s.Fill("#report-Size", "6 <b>"))
	s.Must(s.Fill("#report-Location", "9261 3578"))
	s.Must(s.WaitKept())
	s.Reload()
	q.openForm("SALUTE")
	s.Shows("#report-place", "32U PU 9261 3578")
	judge(s, "salute")
	s.Tap("#report-send", "")
	s.Shows(".bubble.immediate .report", "6 <b>")
	q.reader.Shows(`.object-card:has([data-code^="SHG"])`, "6 <b>")

	s.Tap(`.bubble.immediate [data-focus="correct"]`, "")
	s.Tap("#report-own", "")
	s.Shows("#report-place", "Your position")
	s.Tap("#report-send", "")
	s.Shows(".bubble.immediate .report", "(observer")
	q.reader.Shows(".object-card:has(.mark-report)", "SALUTE alice")
	q.reader.Lacks(`.object-card:has([data-code^="SHG"])`, "")
}

// addedForm sends a form that only alice's policy has.
func (q squad) addedForm() {
	s := q.sender
	s.Tap("#compose-plus", "")
	judge(s, "plus")
	s.Tap("[data-report]", "")
	s.Shows("[data-form]", "Water <b>")
	judge(s, "forms")
	s.Tap("[data-form]", "LOGSTAT")
	s.Tap(`[data-field="Fuel"] label`, "amber")
	s.Tap("#report-send", "")
	q.reader.Tap(".object-card button", "LOGSTAT alice")
	q.reader.Tap(".report-link", "")
	q.reader.Shows(".bubble.priority .report", "amber")

	q.alice.Until("green | amber | red", "form", "fields")
	q.alice.Refused("one of: green, amber, red", "form", "send", "logstat", "location=depot", "fuel=pink")
	q.bob.Refused("MEDEVAC, SALUTE, SITREP", "form", "send", "logstat", "location=depot")
	send := func() string {
		return strings.Fields(q.alice.Run("form", "send", "logstat", "location=depot", "--once", "k"))[0]
	}
	first := send()
	q.alice.Admin("policy", "set", "supply", "--tak-callsign", "alice=CROW") // what the node fills in has changed
	if again := send(); again != first {
		s.TB.Errorf("a repeated command made the message %s, want %s", again, first)
	}
	q.reader.Shows(".report", "depot")
}

func (q squad) casevacMarker() {
	s := q.sender
	q.reader.Must(q.reader.Go("#/chats"))
	s.Tap(`.report [data-focus="map"]`, "")
	s.Shows(".object-card", "LOGSTAT")
	q.alice.Run("object", "put", "c1", "48.14,11.58", "--type", "b-r-f-h-c", "--label", "CASEVAC", "--remarks", "urgent:2")
	s.Tap(".object-card button", "CASEVAC")
	s.Shows(".card.chosen", "1/1")
	q.reader.Tap("#alert-open", "")
	q.reader.Shows(".bubble.flash .report", "2 urgent")
}
