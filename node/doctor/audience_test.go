package doctor

import (
	"slices"
	"testing"
	"time"
)

func TestAnAirGappedNodeGetsOnlyAdvice(t *testing.T) {
	for peers, id := range []string{"no-peer-yet", "peers-silent"} {
		e := quiet(t)
		e.Synced = func() bool { return false }
		e.Running = Running{Answers: true, Enrolled: true, Uptime: time.Hour, Peers: peers}
		problems, advice := Split(append(checkClock(t.Context(), e), checkMesh(t.Context(), e)...))
		if want := []string{"clock-unsynchronised", id}; len(problems) > 0 || !slices.Equal(ids(advice), want) {
			t.Errorf("got problems %v and advice %v, want only the advice %v", ids(problems), ids(advice), want)
		}
	}
}

func TestAdminsAreToldWhatNeedsAttention(t *testing.T) {
	all := []Finding{{ID: "peers-silent", Severity: Advice}, {ID: "atak-no-client", Severity: Warning}, {ID: "disk-slow", Severity: Warning}, {ID: "clock-unset", Severity: Fault}}
	if got, want := ids(ForAdmins(all)), []string{"disk-slow", "clock-unset"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
