package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// A ledger lists what the demo has sent in the unit and has not yet found unchanged on the
// recipient's node. The zero value is empty. It is safe for concurrent use.
type ledger struct {
	mu      sync.Mutex
	pending []delivery
}

// A delivery is one message for one recipient.
type delivery struct {
	content
	reader *member
	chat   string // the conversation's ID on the reader's node
}

// content is a text, or the name and hash of a file.
type content struct {
	text, file string
	hash       [sha256.Size]byte
}

func fileContent(name string, data []byte) content {
	return content{file: name, hash: sha256.Sum256(data)}
}

func (l *ledger) expect(d delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, d)
}

func (l *ledger) awaitsFile() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.pending, func(d delivery) bool { return d.file != "" })
}

// check removes the deliveries that have arrived. Its error names the others.
func (l *ledger) check(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var missing error
	l.pending = slices.DeleteFunc(l.pending, func(d delivery) bool {
		err := d.verify(ctx)
		missing = errors.Join(missing, err)
		return err == nil
	})
	return missing
}

// await waits until everything has arrived.
func (l *ledger) await(ctx context.Context) error {
	return scenario.Poll(ctx, "the unit's messages", func() (bool, error) {
		err := l.check(ctx)
		return err == nil, err
	})
}

// verify returns an error unless the reader's node has the content.
func (d delivery) verify(ctx context.Context) error {
	messages, err := d.reader.messages(ctx, d.chat)
	if err != nil {
		return err
	}
	for _, m := range messages {
		got := content{text: m.Words()}
		if m.File != nil && m.File.Name == d.file && m.File.Complete {
			h := sha256.New()
			if err := d.reader.API.File(ctx, m.ID, h); err != nil {
				return err
			}
			got = content{file: d.file, hash: [sha256.Size]byte(h.Sum(nil))}
		}
		if got == d.content {
			return nil
		}
	}
	return fmt.Errorf("%q has not reached %s", cmp.Or(d.text, d.file), d.reader.user)
}

// messages returns the latest 200 messages of a conversation, oldest first.
func (m *member) messages(ctx context.Context, chat string) ([]wire.Message, error) {
	var page wire.MessagePage
	err := m.API.Do(ctx, "GET", "/v1/conversations/"+chat+"/messages?limit=200", nil, &page)
	return page.Messages, err
}
