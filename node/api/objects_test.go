package api

import (
	"context"
	"time"

	"outrider/atak/object"
	"outrider/node/chat"
)

// oneMarker is a map with the marker m1. Package objects tests the calls themselves.
type oneMarker struct{ chat.Items }

func (fakeTalk) Items() chat.Items { return oneMarker{} }

func (oneMarker) Put(context.Context, chat.ItemDraft) (chat.Item, error) { return chat.Item{}, nil }

func (oneMarker) List(context.Context, string, string) ([]chat.Item, error) {
	e, err := object.Object{Kind: object.Marker, Points: [][2]float64{{1, 2}}}.Event("m1", nil, time.Now())
	return []chat.Item{{Space: object.Space, Key: "m1", Body: e.Compact()}}, err
}
