package lan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"outrider/field-tests/scenario"
)

// A linkGraph tracks which links between the test's nodes are up, as reported by the nodes'
// event streams.
type linkGraph struct {
	mu      sync.Mutex
	running map[string]bool            // nodes, by id
	up      map[string]map[string]bool // by node, then peer
	changed chan struct{}              // closed at the next change
}

func newLinkGraph() *linkGraph {
	return &linkGraph{running: map[string]bool{}, up: map[string]map[string]bool{}, changed: make(chan struct{})}
}

// watch follows a node's events until ctx ends, which is when its process does. It reconnects,
// because a node closes the stream at its first contact with its network.
func (l *linkGraph) watch(ctx context.Context, id string, api *scenario.Client) error {
	l.edit(func() { l.running[id], l.up[id] = true, map[string]bool{} })
	defer l.edit(func() { delete(l.running, id); delete(l.up, id) })
	for {
		var fault error
		err := api.Events(ctx, func(e scenario.Event) {
			if err := l.handleEvent(ctx, id, api, e); err != nil {
				fault = err
			}
		})
		if ctx.Err() != nil {
			return nil
		}
		var refused *scenario.APIError
		if err = errors.Join(fault, err); errors.As(err, &refused) {
			return err
		}
		select { // the node is reopening its listeners, or has just died
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *linkGraph) handleEvent(ctx context.Context, id string, api *scenario.Client, e scenario.Event) error {
	var these []scenario.Link
	switch e.Name {
	case "hello", "reset": // load the full list; later events report changes
		var err error
		if these, err = api.Links(ctx); err != nil {
			return err
		}
	case "link":
		var one scenario.Link
		if err := json.Unmarshal(e.Data, &one); err != nil {
			return fmt.Errorf("lan: event of a link: %w", err)
		}
		these = append(these, one)
	default:
		return nil
	}
	l.edit(func() {
		for _, one := range these {
			l.up[id][one.Node] = one.Up
		}
	})
	return nil
}

// edit runs f under the lock and wakes the callers of await.
func (l *linkGraph) edit(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	close(l.changed)
	l.changed = make(chan struct{})
}

// await waits until good returns true. It calls good with l.mu held, after every change.
func (l *linkGraph) await(ctx context.Context, what string, good func() bool) error {
	for {
		l.mu.Lock()
		ok, changed := good(), l.changed
		l.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			l.mu.Lock()
			defer l.mu.Unlock()
			return fmt.Errorf("lan: waiting for %s: %w; %d nodes run, the largest part in contact has %d", what, ctx.Err(), len(l.running), l.largest())
		}
	}
}

// connected reports whether exactly n nodes run and form a connected graph. l.mu must be held.
func (l *linkGraph) connected(n int) bool { return len(l.running) == n && l.largest() == n }

// largest returns the number of nodes in the largest connected component. A link counts once
// both ends have reported it. l.mu must be held.
func (l *linkGraph) largest() (most int) {
	seen := map[string]bool{}
	for id := range l.running {
		if seen[id] {
			continue
		}
		seen[id] = true
		part := []string{id}
		for i := 0; i < len(part); i++ {
			for peer, up := range l.up[part[i]] {
				if up && !seen[peer] && l.up[peer][part[i]] {
					seen[peer] = true
					part = append(part, peer)
				}
			}
		}
		most = max(most, len(part))
	}
	return most
}

// perNode returns how many links a node has: on average, and at most.
func (l *linkGraph) perNode() (mean float64, most int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := 0
	for id := range l.running {
		n := 0
		for _, up := range l.up[id] {
			if up {
				n++
			}
		}
		sum, most = sum+n, max(most, n)
	}
	return float64(sum) / float64(max(1, len(l.running))), most
}

// alone reports whether a node runs and has no link. l.mu is held.
func (l *linkGraph) alone(id string) bool {
	if !l.running[id] {
		return false
	}
	for _, up := range l.up[id] {
		if up {
			return false
		}
	}
	return true
}
