package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/node/api"
	"outrider/node/api/apitest"
	"outrider/node/api/listen"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
)

// What compliance status --json prints has the form it had in the first version: an
// empty hash is there, and times have no zeros at their end.
func TestComplianceStatusKeepsItsForm(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	for want, state := range map[string]chat.ArchiveState{
		`{"head":{"n":0,"hash":"","at":null},"oldest":null,"waiting":0,"waiting_files":0}`: {Reader: true},
		`{"head":{"n":2,"hash":"` + strings.Repeat("00", 32) + `","at":"2026-03-04T05:06:07Z"},"oldest":"2026-03-04T05:06:07.12Z","waiting":3,"waiting_files":1}`: {
			Reader: true, Waiting: 3, Files: 1, Oldest: aTime.Add(120 * time.Millisecond), Head: chat.ArchiveHead{N: 2, At: aTime},
		},
	} {
		dir := t.TempDir()
		ln, err := listen.Socket(filepath.Join(dir, cli.SocketName))
		if err != nil {
			t.Fatal(err)
		}
		n := newFakeNode()
		n.alice.Edit(func(u *apitest.UserState) { u.Archive = state })
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		s := api.New(api.Config{Socket: ln, Chat: n, Node: n, Features: []api.Feature{api.ServeArchive(nil, nil)}})
		go func() { ended <- s.Run(ctx) }()
		password := filepath.Join(dir, "password")
		if err := os.WriteFile(password, []byte("open sesame"), 0o600); err != nil {
			t.Fatal(err)
		}
		var out, errs bytes.Buffer
		if code := run(ctx, []string{"--dir", dir, "login", "alice", "--password-file", password}, strings.NewReader(""), &out, &errs); code != 0 {
			t.Fatal(code, &errs)
		}
		out.Reset()
		run(ctx, []string{"--dir", dir, "--json", "compliance", "status"}, strings.NewReader(""), &out, &errs)
		if got := strings.TrimSpace(out.String()); got != `{"queue":`+want+`,"readers":[],"refused":[]}` {
			t.Errorf("%s %s, want %s", got, &errs, want)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}
