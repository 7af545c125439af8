package main

import (
	"context"
	"time"

	"outrider/node/chat"
)

func (noTalk) Tracks(context.Context, time.Time, time.Time) ([]chat.Track, error) { return nil, nil }
