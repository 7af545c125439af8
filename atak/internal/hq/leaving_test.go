package hq

import (
	"testing"
	"time"

	"outrider/atak/object"
	"outrider/field-tests/takserver"
)

func TestLeavingWarnsBothSidesAndEndsNothing(t *testing.T) {
	const label = "COMMAND-Alert"
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		hq.send(alertEvent("911", label, 50))
		n.edit(unchanged)
		hq.stay(time.Minute)
		n.emergencies.Leave(t.Context())
		hq.stay(time.Minute) // TAK Server goes on repeating its alert
		n.wantLabel(t, object.UnconfirmedLabel+label)
		expect(t, hq.lines(), 1, "from alice is UNCONFIRMED")
		expect(t, hq.lines(), 1, "b-a-o-tbl", "UNCONFIRMED alice-Alert")
		expect(t, hq.lines(), 0, object.Cancel)
		expect(t, n.lines(), 1, alice.UID, "is disconnected", "was sent a warning")

		n.stop()
		n.start(t)
		hq.stay(time.Minute)
		hq.wantLast(t, `callsign="alice-Alert"`)
		expect(t, n.lines(), 1, alice.UID, "The connection is back")
	})
}

func TestLeavingDuringAnOutageClaimsNoWarning(t *testing.T) {
	for want, change := range map[string]func(*Emergency){"nobody there may know": unchanged, "may NOT have reached": ended} {
		onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) {
			n.edit(unchanged)
			hq.stay(time.Minute)
			n.path.Cut()
			hq.stay(moment)
			n.edit(change)
			n.emergencies.Leave(t.Context())
			expect(t, n.lines(), 1, alice.UID, "is disconnected", want)
		})
	}
}

func TestTheServerIsWarnedWhenTheGatewayUserIsLockedOut(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(unchanged)
		hq.stay(time.Minute)
		n.stored.locked.Store(true)
		hq.stay(5 * time.Minute)
		expect(t, hq.lines(), 1, "from alice is UNCONFIRMED")
		expect(t, hq.lines(), 0, object.Cancel)

		n.stored.locked.Store(false)
		hq.stay(time.Minute)
		hq.wantLast(t, `callsign="alice-Alert"`)
	})
}

func TestAConfirmedAlertIsRenewedBeforeItsDeadline(t *testing.T) {
	onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) { // it repeats nothing
		hq.send(alertEvent("911", "COMMAND-Alert", 50))
		hq.stay(object.RenewInterval + time.Minute)
		_, own, _ := n.Emergencies(t.Context())
		if len(own) != 1 || own[0].Age > time.Minute {
			t.Errorf("the stored alerts are %+v, want one that was just renewed", own)
		}
	})
}
