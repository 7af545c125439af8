package compliance

import (
	"reflect"
	"testing"
)

func TestJoinRuns(t *testing.T) {
	for _, c := range []struct {
		name       string
		runs, want []Run
	}{
		{"consecutive, in any order", []Run{{1, 5, 8, 20, 30}, {1, 0, 5, 10, 20}}, []Run{{1, 0, 8, 10, 30}}},
		{"an idle period extends the run", []Run{{1, 0, 5, 10, 20}, {1, 5, 5, 90, 99}}, []Run{{1, 0, 5, 10, 99}}},
		{"a late idle period does not shorten it", []Run{{1, 0, 8, 10, 50}, {1, 5, 5, 20, 30}}, []Run{{1, 0, 8, 10, 50}}},
		{"an absent number separates them", []Run{{1, 0, 5, 10, 20}, {1, 6, 6, 20, 30}}, []Run{{1, 0, 5, 10, 20}, {1, 6, 6, 20, 30}}},
		{"so does a new series", []Run{{1, 5, 8, 20, 30}, {2, 0, 5, 10, 20}}, []Run{{2, 0, 5, 10, 20}, {1, 5, 8, 20, 30}}},
	} {
		if got := JoinRuns(c.runs); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func FuzzNodeProof(f *testing.F) {
	f.Add("a1 0 5 10 20, ffffffff 7 7 30 40", "3")
	f.Add("1 2 3", "many")
	f.Fuzz(func(t *testing.T, runs, lacking string) {
		want := NodeProofOf(Event{Subject: "id", Facts: map[string]string{"name": "bravo", "runs": runs, "lacking": lacking, "heard": "true"}})
		want.Lacking = max(0, want.Lacking)
		if got := NodeProofOf(want.Event()); !reflect.DeepEqual(got, want) {
			t.Errorf("read back %+v, want %+v", got, want)
		}
	})
}
