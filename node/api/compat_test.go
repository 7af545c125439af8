package api

import (
	"context"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"outrider/node/chat"
	"outrider/offline/compliance"
)

type release1Page struct{ Door }

func (release1Page) Page(context.Context) (PageInfo, error) {
	return PageInfo{CAName: "old name", Fingerprint: "AA:BB"}, nil
}

func TestRelease1ConfigAddsRoutes(t *testing.T) {
	type anyCore = Core // as a field, Core would hide the method of that name
	bare := func(c *Config) { c.Features = nil }
	without := newBench(t, bare).patterns()
	for route, set := range map[string]func(*Config){
		"GET /v1/atak/clients":  func(c *Config) { c.ATAK = struct{ ATAK }{} },
		"POST /v1/codes":        func(c *Config) { c.Accounts = struct{ Accounts }{} },
		"POST /v1/bundles":      func(c *Config) { c.Bundles = struct{ Bundles }{} },
		"GET /v1/calls":         func(c *Config) { c.Calls = struct{ Calls }{} },
		"GET /v1/carry":         func(c *Config) { c.Carrier = struct{ Carrier }{} },
		"POST /v1/configs/read": func(c *Config) { c.Configs = struct{ Configs }{} },
		"GET /v1/core":          func(c *Config) { c.Core = struct{ anyCore }{} },
		"GET /v1/page":          func(c *Config) { c.Door = struct{ Door }{} },
		"GET /v1/network":       func(c *Config) { c.Provision = struct{ Provision }{} },
		"GET /v1/health":        func(c *Config) { c.Health = func(context.Context) Health { return Health{} } },
		"GET /v1/archive/queue": func(c *Config) { c.Records = func(chat.ArchiveEntry) []*compliance.Record { return nil } },
	} {
		if with := newBench(t, bare, set).patterns(); slices.Contains(without, route) || !slices.Contains(with, route) {
			t.Errorf("%s does not follow its field", route)
		}
	}
}

func TestRelease1PageInfo(t *testing.T) {
	b, w := newBench(t, func(c *Config) { c.Door = release1Page{} }), httptest.NewRecorder()
	b.h.ServeHTTP(w, b.socket("GET", "/v1/page", "").Request)
	if got := w.Body.String(); !strings.Contains(got, "old name") || !strings.Contains(got, "AA:BB") {
		t.Errorf("%d %s", w.Code, got)
	}
}
