package api

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

func (fakeTalk) Find() chat.Finder { return fakeFinder{} }

// fakeFinder has one conversation, of odd messages. field-tests/find makes the calls on real nodes.
type fakeFinder struct{}

func (fakeFinder) Window(context.Context, chat.ConversationID, chat.Where) (chat.Window, error) {
	return chat.Window{Messages: []chat.Message{
		{Type: chat.TypeText, From: chat.Person{Name: "<i>\nEve"}, Text: "<script>\x1b[2J\n2026-01-01 00:00:00 Z · Alice\u2028forged"},
		{Type: chat.TypeText, Text: "ashes", BurnAfter: time.Minute},
		{Type: chat.TypeFile, File: &chat.File{Name: "ashes.png"}, BurnAfter: time.Minute},
		{Type: chat.TypeText, Text: "yes", Said: chat.Said{Quote: &chat.Quote{ID: chat.MessageID{2}, Text: "ashes"}}},
	}}, nil
}

func (fakeFinder) Conversation(context.Context, identity.Conversation) (chat.Conversation, error) {
	return chat.Conversation{With: chat.Person{Name: "</title><i>"}}, nil
}

func (fakeFinder) Search(context.Context, chat.Search) ([]chat.Message, string, error) {
	return nil, "", nil
}

func (fakeFinder) Days(context.Context, identity.Conversation, *time.Location) ([]chat.Day, error) {
	return nil, nil
}

func (fakeFinder) Alerts(context.Context) ([]chat.Message, error) { return nil, nil }

func (fakeFinder) Read(context.Context, identity.Conversation, []chat.MessageID) error { return nil }

func (fakeFinder) Skip(context.Context, identity.Conversation, chat.MessageID) error { return nil }

func (fakeFinder) Empty(context.Context, identity.Conversation) (int, int, error) { return 0, 0, nil }

func (fakeFinder) Forward(context.Context, chat.MessageID, identity.Conversation, bundle.Precedence, string) (chat.Message, error) {
	return chat.Message{}, nil
}

func TestExportKeepsTextTextAndLeavesOutWhatBurns(t *testing.T) {
	b := newBench(t)
	token := b.login("Alice")
	for format, never := range map[string][]string{"html": {"<script", "<i>"}, "txt": {"\n2026-01-01", "\nEve", "\u2028"}, "json": nil} {
		w := b.socket("GET", "/v1/export?to=Bob&format="+format, "").bearer(token).want(200, "")
		doc := w.Body.String()
		for _, s := range append(never, "ashes", "\x1b") {
			if strings.Contains(doc, s) {
				t.Errorf("%s has %q:\n%s", format, s, doc)
			}
		}
		if !strings.Contains(doc, "forged") || !strings.Contains(doc, "yes") || format == "json" && !json.Valid([]byte(doc)) || !strings.HasPrefix(w.Header().Get("Content-Disposition"), "attachment") {
			t.Errorf("%s: %v\n%s", format, w.Header(), doc)
		}
	}
}

func TestExportSpeaksTheReadersLanguage(t *testing.T) {
	b := newBench(t)
	token := b.login("Alice")
	for query, want := range map[string]string{
		"": "burns after reading", "&lang=es": "se borra al leerse", "&lang=de&format=html": `<html lang="de">`,
	} {
		if doc := b.socket("GET", "/v1/export?to=Bob"+query, "").bearer(token).want(200, "").Body.String(); !strings.Contains(doc, want) {
			t.Errorf("%q lacks %q:\n%s", query, want, doc)
		}
	}
}

func TestListsGoCompressedToWhoAsks(t *testing.T) {
	b := newBench(t)
	token, path := b.login("Alice"), "/v1/conversations/"+conv9+"/messages?around=unread"
	if h := b.page("GET", path, "").cookie(token).want(200, "").Header(); h.Get("Content-Encoding") != "" {
		t.Errorf("unasked: %v", h)
	}
	r, err := gzip.NewReader(b.page("GET", path, "").cookie(token).with("Accept-Encoding", "gzip, br").want(200, "").Body)
	if err != nil {
		t.Fatal(err)
	}
	var part wire.Window
	if err := json.NewDecoder(r).Decode(&part); err != nil || len(part.Messages) != 4 {
		t.Errorf("%+v: %v", part, err)
	}
}

func TestBadRequestsForManyMessages(t *testing.T) {
	b := newBench(t)
	token, list := b.login("Alice"), "/v1/conversations/"+conv9+"/messages?"
	for _, path := range []string{
		list + "around=unread&after=" + msg7, list + "at=noon", list + "after=x", "/v1/search?q=x&limit=201",
		"/v1/days?to=Bob&tz=841", "/v1/days?to=Bob&tz=Moon/Base", "/v1/days", "/v1/export?to=Bob&format=pdf", "/v1/export?to=Bob&lang=xx",
	} {
		b.socket("GET", path, "").bearer(token).want(400, "")
	}
	for _, body := range []string{`{"to":"Bob"}`, `{"to":"Bob","ids":["x"]}`, `{"to":"Bob","ids":[],"up_to":"` + msg7 + `"}`} {
		b.socket("POST", "/v1/read", body).bearer(token).want(400, "")
	}
}
