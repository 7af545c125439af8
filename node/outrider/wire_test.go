package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
)

// An error means the same to a script whether the node runs or not: the folder
// is opened by this program in one case, the socket asked in the other.
func TestErrorsHaveOneExitCodeBothWays(t *testing.T) {
	for _, c := range []struct {
		err  error
		want cli.ExitCode
		code string
		text string
	}{
		{fmt.Errorf("node: open admin keys: %w", api.ErrNotAdmin), cli.ExitRefused, "not_admin", "this node holds no admin key; run this on an admin's node"},
		{fmt.Errorf("node: open admin keys: %w", api.ErrAdminPassword), cli.ExitRefused, "bad_password", "the admin password is wrong; nothing was changed"},
		{fmt.Errorf("%w: node: add user: %w", api.ErrNoNetwork, home.ErrNoNetwork), cli.ExitSetup, "no_network", ""},
		{fmt.Errorf("chat: 2 people have that name: use the id: %w", chat.ErrAmbiguous), cli.ExitConflict, "ambiguous", ""},
		{fmt.Errorf("node: x: %w", api.ErrConflict), cli.ExitConflict, "exists", "x"},
		{fmt.Errorf("node: keystore: %w", chat.ErrNotFound), cli.ExitMissing, "not_found", "keystore: not found"},
		{fmt.Errorf("node: add user: role is not known: %w", chat.ErrInvalid), cli.ExitUsage, "bad_request", "add user: role is not known"},
		{fmt.Errorf("%w: node: read config: identity: verify chain: admin: %w", api.ErrConfig, identity.ErrForeign), cli.ExitRefused, "bad_config", "it is signed by an admin of another network"},
		{fmt.Errorf("%w: deeplink: read link: check bytes differ: %w", api.ErrLink, deeplink.ErrDamaged), cli.ExitUsage, "link_damaged", ""},
		{fmt.Errorf("%w: deeplink: %w", api.ErrLink, deeplink.ErrVersion), cli.ExitUsage, "link_version", ""},
		{fmt.Errorf("%w: node: add user: %w", api.ErrLoopback, admin.ErrLoopback), cli.ExitSetup, "loopback", ""},
		{fmt.Errorf("node: keys: %w", deeplink.ErrWeakPassword), cli.ExitUsage, cli.CodeWeak, ""},
	} {
		offline, ok := errors.AsType[*cli.Failure](provision.Explain(c.err))
		if !ok || offline.Exit != c.want || offline.Code != c.code {
			t.Errorf("%v: stopped: %+v", c.err, offline)
			continue
		}
		status, code, hint, _ := api.Classified(c.err)
		body, err := json.Marshal(map[string]any{"error": map[string]string{"code": code, "message": api.Sentence(c.err), "hint": hint}})
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		w.WriteHeader(status)
		w.Body.Write(body)
		online, ok := errors.AsType[*cli.Failure](cli.Refusal(wire.ReadError(w.Result())))
		if !ok || online.Exit != c.want || online.Code != c.code || online.Message != offline.Message {
			t.Errorf("%v: stopped %+v, running %+v", c.err, offline, online)
		}
		if c.text != "" && online.Message != c.text {
			t.Errorf("%v: %q, want %q", c.err, online.Message, c.text)
		}
	}
}

// People read what is wrong, not which of our packages found it.
func TestErrorsNameNoPackage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "taken")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := listen.Socket(path)
	if got := api.Sentence(fmt.Errorf("node: up: %w", err)); got != "up: listen on socket: something that is not a socket has that name" {
		t.Error(got)
	}
}
