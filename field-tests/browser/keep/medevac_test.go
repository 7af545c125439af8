package keep

import (
	"fmt"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestTheMapShowsOnlyOpenMEDEVACsAsAlarms(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	api := alice.Client()
	_, err := api.Login(alice.Ctx, alice.User, scenario.UserPassword)
	rig.Must(t, err)
	send := func(form, location string, fields map[string]string) string {
		t.Helper()
		fields["Location"] = location
		var m wire.Message
		rig.Must(t, api.Do(alice.Ctx, "POST", "/v1/reports", wire.NewReport{Draft: wire.Draft{To: "bob"}, Form: form, Fields: fields}, &m))
		return m.ID
	}
	send("MEDEVAC", "48.00,11.00", map[string]string{"Patients": "1 urgent"})
	for i := range 200 { // a page of GET /v1/reports
		send("SITREP", "depot", map[string]string{"Activity": fmt.Sprint("patrol ", i)})
	}
	finished := send("MEDEVAC", "48.01,11.01", map[string]string{"Patients": "2 routine"})
	rig.Must(t, api.Do(alice.Ctx, "POST", "/v1/reports/"+finished+"/steps", wire.NewReportStep{Step: "done"}, nil))

	net := newWiFi(alice)
	s := myPhone(alice, net)
	showsBoth := func() {
		t.Helper()
		s.Must(s.Go("#/map"))
		s.Must(s.Wait("one open and one finished MEDEVAC", `['#map .alarm-open', '.object-card.old'].every((selector) => document.querySelectorAll(selector).length === 1)`))
	}
	showsBoth()

	t.Log("a phone that starts out of range knows the same")
	hasStore(alice, s, true)
	holds(alice, s, "the stored states", `const phone = await import(`+module("keep/phone.mjs")+`);
		return (await phone.read((await phone.unlock('')).keys)).get('states')?.length === 2`)
	net.leave()
	reopen(s)
	s.Shows("#banner", "Last update")
	showsBoth()
}
