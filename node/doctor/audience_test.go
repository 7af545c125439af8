package doctor

import (
	"slices"
	"testing"
	"time"
)

func TestBeingAloneIsAProblemOnlyAfterLosingPeers(t *testing.T) {
	for peers, want := range []struct{ problems, advice []string }{
		{nil, []string{"clock-unsynchronised", "no-peer-yet"}},
		{[]string{"peers-silent"}, []string{"clock-unsynchronised"}},
	} {
		e := quiet(t)
		e.Synced = func() bool { return false }
		e.Running = Running{Answers: true, Enrolled: true, Uptime: time.Hour, Peers: peers}
		problems, advice := Split(append(checkClock(t.Context(), e), checkMesh(t.Context(), e)...))
		if !slices.Equal(ids(problems), want.problems) || !slices.Equal(ids(advice), want.advice) {
			t.Errorf("with %d known peers: got problems %v and advice %v, want %+v", peers, ids(problems), ids(advice), want)
		}
	}
}

func TestAdminsAreToldWhatNeedsAttention(t *testing.T) {
	all := []Finding{{ID: "no-peer-yet", Severity: Advice}, {ID: "peers-silent", Severity: Warning}, found("atak-no-client"), {ID: "disk-slow", Severity: Warning}, {ID: "clock-unset", Severity: Fault}}
	if got, want := ids(ForAdmins(all)), []string{"disk-slow", "clock-unset"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
