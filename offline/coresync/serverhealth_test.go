package coresync

import "testing"

const stoppedBox = `{"server":{"name":"server2"},"data":{"errors":[{"stream":"BOX","error":"write error"}]}}`

func TestOnlyDiskErrorsAreFaults(t *testing.T) {
	for raw, want := range map[string]serverHealth{
		stoppedBox: {"server2", "write error", true},
		`{"data":{"errors":[{"error":"JetStream not enabled"}]}}`:         {"", "JetStream not enabled", true},
		`{"data":{"errors":[{"stream":"FILES","error":"write error"}]}}`:  {"", "write error", false},
		`{"data":{"errors":[{"stream":"BOX","error":"is not current"}]}}`: {},
	} {
		if got := parseHealth([]byte(raw)); got != want {
			t.Errorf("%s: got %+v, want %+v", raw, got, want)
		}
	}
}

func TestMailNeedsAMajorityOfDisks(t *testing.T) {
	good, bad := serverHealth{}, serverHealth{mailFails: true}
	for _, c := range []struct {
		servers  []serverHealth
		replicas int
		want     bool
	}{
		{nil, 1, false},
		{[]serverHealth{bad}, 1, true},
		{[]serverHealth{good, good, bad}, 3, false},
		{[]serverHealth{good, bad}, 3, true},
		{[]serverHealth{good}, 3, false},
	} {
		if got := mailFails(c.servers, c.replicas); got != c.want {
			t.Errorf("mailFails(%v, %d) = %v, want %v", c.servers, c.replicas, got, c.want)
		}
	}
}

func FuzzHealth(f *testing.F) {
	f.Add([]byte(stoppedBox))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if h := parseHealth(raw); h.mailFails && h.fault == "" {
			t.Errorf("got %+v, want a fault with every failure", h)
		}
	})
}
