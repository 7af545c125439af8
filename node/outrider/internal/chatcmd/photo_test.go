package chatcmd

import (
	"strings"
	"testing"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func TestSenderIsToldThatNoCopyWasMade(t *testing.T) {
	for _, want := range []bool{true, false} {
		var out strings.Builder
		reducedNotice(t.Context(), &cli.App{Out: &out}, wire.Message{ID: "k3v7", File: &wire.File{NotReduced: want}})
		if got := strings.Contains(out.String(), "no reduced copy could be made"); got != want {
			t.Errorf("output = %q, want the notice in it: %t", out.String(), want)
		}
	}
}
