package nodecmd

import (
	"testing"

	"outrider/node/config"
)

// Who runs a node without being root checks its settings as before.
func TestRunningNodeKeepsItsPorts(t *testing.T) {
	found := func() []config.Finding {
		return []config.Finding{
			{Message: "hidden", Busy: true}, {Message: "its own", Busy: true, Owner: config.Owner{PID: 7}},
			{Message: "another's", Busy: true, Owner: config.Owner{PID: 8}}, {Message: "no such address"},
		}
	}
	if got := besides(found(), 7); len(got) != 2 || got[0].Message != "another's" || got[1].Message != "no such address" {
		t.Errorf("%+v", got)
	}
	if got := besides(found(), 0); len(got) != 4 {
		t.Errorf("no node runs: %+v", got)
	}
}
