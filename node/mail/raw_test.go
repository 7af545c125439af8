package mail

import (
	"context"
	"slices"
	"testing"

	"outrider/mesh"
	"outrider/mesh/bundle"
)

// evicting has lost one bundle since it announced it.
type evicting struct {
	rawAgent
	lost     bundle.ID
	consumed []bundle.ID
}

func (e *evicting) Load(_ context.Context, id bundle.ID) (bundle.Bundle, error) {
	if id == e.lost {
		return bundle.Bundle{}, mesh.ErrUnknown
	}
	return bundle.Bundle{}, nil
}

func (e *evicting) Consumed(_ context.Context, ids []bundle.ID) error {
	e.consumed = append(e.consumed, ids...)
	return nil
}

func TestOnlyWhatWasHandedOverIsConsumed(t *testing.T) {
	agent := &evicting{lost: bundle.ID{2}}
	var handed []bundle.ID
	err := newTags(agent, nil).hand(t.Context(), []bundle.ID{{1}, {2}, {3}}, func(a RawArrived) error {
		handed = append(handed, a.ID)
		return nil
	})
	if want := []bundle.ID{{1}, {3}}; err != nil || !slices.Equal(handed, want) || !slices.Equal(agent.consumed, want) {
		t.Errorf("handed %v, consumed %v: %v", handed, agent.consumed, err)
	}
}
