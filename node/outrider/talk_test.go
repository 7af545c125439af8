package main

import (
	"context"

	"outrider/node/chat"
)

// noTalk has the lists, which need no message. field-tests/browser/talk runs the other verbs on real nodes.
type noTalk struct{ chat.Talk }

func (*fakeUser) Talk() chat.Talk                              { return noTalk{} }
func (noTalk) Starred(context.Context) ([]chat.Message, error) { return nil, nil }
func (noTalk) Marked(context.Context) ([]chat.Marked, error)   { return nil, nil }
