package feeds

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/field-tests/takserver"
)

func alert(uid, callsign string) cot.Event {
	return takclient.Event(uid, "b-a-o-tbl", "h-e", 10*time.Second, cot.E("contact", "callsign", callsign), cot.E("emergency", "type", "911 Alert"))
}

func cancel(uid string) cot.Event {
	return takclient.Event(uid, object.Cancel, "h-e", 10*time.Second, cot.E("emergency", "cancel", "true"))
}

// The other servers treat emergencies as taky does, and package hq is tested with each.
func TestEmergenciesAtHeadquarters(t *testing.T) {
	for _, program := range []takserver.Program{takserver.TAKServer, takserver.Taky} {
		t.Run(program.String(), func(t *testing.T) { testEmergencies(t, program) })
	}
}

func testEmergencies(t *testing.T, program takserver.Program) {
	const contact = "COMMAND (not end-to-end)"
	u := newUnit(t, program)
	policy := func(args ...string) {
		u.until(u.alpha, scenario.AdminPassword, "", append([]string{"policy", "set", "scouts", "--admin-password-file", "-"}, args...)...)
	}
	asAlice := func(want string, args ...string) string { return u.until(u.alpha, "", want, args...) }
	policy("--new", "--member", "alice", "--tak-gateway", "mast", "--tak-emergencies", "unset")
	u.asUser(u.bravo, "atak", "connect", "mast", u.pkg)
	u.asUser(u.alpha, "login", "alice")
	u.gets(u.alice, contact)

	t.Log("a policy that has not decided")
	u.until(u.bravo, "", "--tak-emergencies on", "doctor")
	u.must(u.alice.Send(alert("0171-9-1-1", "alice-Alert")))
	u.must(u.carol.Send(alert("carol-9-1-1", "carol-Alert")))
	u.gets(u.alice, "Your SOS", "was NOT forwarded", "tak-emergencies")
	u.count(u.hq, 0, "b-a-o-tbl")

	t.Log("the admin agrees")
	policy("--tak-emergencies", "on")
	u.gets(u.alice, "An SOS or MEDEVAC that you send")
	sos := u.gets(u.hq, "b-a-o-tbl", "alice-Alert").UID
	u.gets(u.alice, "Your SOS", "was sent to everybody")
	asAlice("", "group", "create", "Patrol", "carol", "mast")
	asAlice("", "object", "put", "private", "48.2,11.6", "--kind", "emergency", "--label", "for the patrol", "--to", "group:Patrol")
	u.gets(u.alice, "was NOT forwarded", "addressed neither")

	t.Log("reports")
	asAlice("", "form", "send", "medevac", "--to", "mast", "location=48.1,11.5", "patients=1 urgent")
	u.gets(u.hq, "MEDEVAC REPORT", "1 urgent", `senderCallsign="alice"`)
	medevac := u.gets(u.hq, object.NineLine, `urgent="1"`).UID
	asAlice("", "form", "send", "medevac", "location=48.3,11.5", "patients=5 routine")
	recalled := u.gets(u.hq, object.NineLine, `routine="5"`).UID
	newest := strings.Split(asAlice("MEDEVAC", "form", "list"), "\n")[1]
	asAlice("", "message", "recall", strings.Fields(newest)[0])
	u.gets(u.hq, "t-x-d-d", recalled)
	casevac := takclient.Event("casevac", object.NineLine, "h-g-i-g-o", time.Hour, cot.E("_medevac_", "priority", "7"), cot.E("marti").With(cot.E("dest", "callsign", contact)))
	u.must(u.alice.Send(casevac))
	u.gets(u.hq, object.NineLine, `priority="7"`)
	asAlice("", "form", "send", "sitrep", "--to", "mast", "--contact", "COMMAND", "location=48.1,11.5", "status=green")
	u.gets(u.hq, ">SITREP REPORT", `chatroom="COMMAND"`)

	t.Log("both sides end their emergencies during a power cut")
	u.must(u.hq.Send(alert("hq-9-1-1", "COMMAND-Alert")))
	u.gets(u.carol, "b-a-o-tbl", "COMMAND-Alert")
	u.bravo.Kill()
	u.must(u.hq.Send(cancel("hq-9-1-1")))
	u.must(u.alice.Send(cancel("0171-9-1-1")))
	u.finish("MEDEVAC", "alice")
	u.must(u.bravo.Up(u.ctx))
	u.gets(u.hq, object.Cancel, sos)
	u.gets(u.hq, "t-x-d-d", medevac)
	if program != takserver.TAKServer { // it has no archive
		asAlice("UNCONFIRMED COMMAND-Alert", "object", "list")
		u.gets(u.carol, "b-a-o-tbl", "UNCONFIRMED COMMAND-Alert")
		u.count(u.carol, 0, object.Cancel, "hq-9-1-1")
		u.finish("SOS", "mast")
	}
	u.gets(u.carol, object.Cancel, "hq-9-1-1")

	t.Log("the gateway is disconnected during emergencies")
	u.must(u.hq.Send(alert("hq-second", "SECOND-Alert")))
	u.gets(u.carol, "b-a-o-tbl", "SECOND-Alert")
	u.must(u.alice.Send(alert("0171-again", "again-Alert")))
	sos = u.gets(u.hq, "b-a-o-tbl", "again-Alert").UID
	u.until(u.bravo, "", "", "atak", "disconnect")
	u.gets(u.hq, "from alice is UNCONFIRMED")
	u.gets(u.hq, "b-a-o-tbl", "UNCONFIRMED again-Alert")
	u.count(u.hq, 0, object.Cancel, sos)
	u.gets(u.alice, "This gateway is disconnected", "was sent a warning")
	u.gets(u.carol, "b-a-o-tbl", "UNCONFIRMED SECOND-Alert")
	u.finish("SOS", "mast")
	u.gets(u.carol, object.Cancel, "hq-second")

	u.count(u.alice, 0, "begin the text")
	for _, private := range []string{"carol", "patrol", "0171"} {
		u.count(u.hq, 0, private)
	}
}

func TestHeadquartersIsWarnedWhenTheGatewayUserIsRevoked(t *testing.T) {
	u := newUnit(t, takserver.Taky)
	asAdmin := func(args ...string) {
		u.until(u.alpha, scenario.AdminPassword, "", append(args, "--admin-password-file", "-")...)
	}
	asAdmin("policy", "set", "scouts", "--new", "--member", "alice", "--tak-gateway", "mast")
	u.asUser(u.bravo, "atak", "connect", "mast", u.pkg)
	u.gets(u.alice, "COMMAND (not end-to-end)")
	u.must(u.alice.Send(alert("0171-9-1-1", "alice-Alert")))
	u.gets(u.alice, "Your SOS", "was sent to everybody")

	asAdmin("revoke", "user", "mast")
	u.gets(u.hq, "from alice is UNCONFIRMED")
	u.count(u.hq, 0, object.Cancel)
}

func TestBothSidesAreWarnedWhenTheGatewayUserChanges(t *testing.T) {
	u := newUnit(t, takserver.Taky)
	u.until(u.alpha, scenario.AdminPassword, "", "policy", "set", "scouts", "--new", "--member", "alice", "--tak-gateway", "tower", "--admin-password-file", "-")
	u.asUser(u.alpha, "atak", "connect", "tower", u.pkg)
	u.gets(u.alice, "COMMAND (not end-to-end)")
	sos := alert("0171-9-1-1", "alice-Alert")
	sos.Detail = append(sos.Detail, cot.E(object.SourceElement, "id", "forged")) // a client's claim counts for nothing
	u.must(u.alice.Send(sos))
	u.gets(u.carol, "b-a-o-tbl", "alice-Alert")
	u.count(u.carol, 0, object.SourceElement)
	u.gets(u.alice, "Your SOS", "was sent to everybody")

	u.asUser(u.alpha, "atak", "connect", "carol", u.pkg)
	u.gets(u.hq, "from alice is UNCONFIRMED")
	u.gets(u.alice, "This gateway is disconnected")
}

// finish makes the user at alpha mark a sender's reports of one form as done.
func (u *unit) finish(form, sender string) {
	for line := range strings.Lines(u.until(u.alpha, "", form, "form", "table")) {
		if fields := strings.Fields(line); slices.Contains(fields, form) && slices.Contains(fields, sender) && !slices.Contains(fields, "cancelled") {
			u.until(u.alpha, "", "", "form", "done", fields[0])
		}
	}
}
