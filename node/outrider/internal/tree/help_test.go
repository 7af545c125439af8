package tree

import (
	"strings"
	"testing"
)

func TestOverviewFitsAScreen(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(overview(Commands())), "\n")
	if len(lines) > 40 {
		t.Errorf("%d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > helpWidth {
			t.Errorf("too wide: %s", line)
		}
	}
}
