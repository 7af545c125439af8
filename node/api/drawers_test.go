package api

import (
	"context"
	"io"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

// anyDrawer agrees to all. field-tests/browser/drawer has real ones behind the calls.
type anyDrawer struct{}

type where = identity.Conversation

func (fakeTalk) Drawers() chat.Drawers { return anyDrawer{} }

func (anyDrawer) List(context.Context, where) (d chat.Drawer, _ error)    { return d, nil }
func (anyDrawer) Search(context.Context, string) ([]chat.Entry, error)    { return nil, nil }
func (anyDrawer) Remove(context.Context, where, string) error             { return nil }
func (anyDrawer) MoveFolder(context.Context, where, string, string) error { return nil }
func (anyDrawer) Keep(context.Context, where, int) error                  { return nil }

func (anyDrawer) Save(context.Context, chat.MessageID, string, string) (e chat.Entry, _ error) {
	return e, nil
}

func (anyDrawer) Put(context.Context, chat.FileDraft, string, io.Reader) (e chat.Entry, _ error) {
	return e, nil
}

func (anyDrawer) Move(context.Context, where, string, string, string) (e chat.Entry, _ error) {
	return e, nil
}

func (anyDrawer) Open(context.Context, where, string) (chat.Entry, io.ReadCloser, error) {
	return chat.Entry{Text: "x"}, io.NopCloser(strings.NewReader("x")), nil
}
