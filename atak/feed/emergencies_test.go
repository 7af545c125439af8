package feed

import (
	"testing"
	"time"

	"outrider/atak/stream"
)

func TestACancellationAtTheServerDoesNotClaimItsUID(t *testing.T) {
	o := (&Feed{Spec: Spec{Rate: 1}, Node: &node{room: new(room)}}).newOutlet()
	sos := stream.Now("sos", "b-a-o-tbl", time.Minute)
	for _, kind := range []string{sos.Type, cancelType} {
		o.noteImported(&job{Event: stream.Now(sos.UID, kind, time.Minute)})
		if got, want := o.isRaisedAtServer(&sos), kind != cancelType; got != want {
			t.Errorf("after %s: raised at the server = %v, want %v", kind, got, want)
		}
	}
}

type identifiedNode struct {
	Node
	id string
}

func (n identifiedNode) ID() string { return n.id }

func TestFeedsOfOneNameAtTwoNodesAreDifferentSources(t *testing.T) {
	sourceAt := func(id string) string {
		f := &Feed{Spec: Spec{Name: "hq", Rate: 1}, Node: identifiedNode{&node{room: new(room)}, id}}
		e := f.newOutlet().newEmergencies().Hear(stream.Now("sos", "b-a-o-tbl", time.Minute))
		return e.Find("__server").Attr("id")
	}
	first, restarted, second := sourceAt("a"), sourceAt("a"), sourceAt("b")
	if first != restarted || first == second {
		t.Errorf("got the sources %q, %q after a restart and %q at another node; want only the last to differ", first, restarted, second)
	}
}
