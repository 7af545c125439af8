package node

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"outrider/mesh"
)

func TestStoppedAgentIsNotReportedAsTheCause(t *testing.T) {
	stopped, stop := context.WithCancel(t.Context())
	stop()
	closed, disk := fmt.Errorf("publish: %w", mesh.ErrClosed), errors.New("disk")
	for name, c := range map[string]struct {
		ctx                context.Context
		first, agent, want error
	}{
		"shutdown":                {stopped, closed, nil, nil},
		"failure during shutdown": {stopped, disk, nil, disk},
		"the agent failed":        {t.Context(), closed, disk, disk},
		"no other explanation":    {t.Context(), closed, nil, closed},
	} {
		if got := stopCause(c.ctx, c.first, c.agent); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
