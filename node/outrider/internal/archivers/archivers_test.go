package archivers

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestK10HealthEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, events := t.TempDir(), make(chan Event, 100)
		run := func(ctx context.Context, a Archiver) (bool, error) {
			if a.Dir == "" {
				<-ctx.Done()
			}
			return a.Dir == "unmounted", errors.New(a.Dir)
		}
		go func() {
			if err := Serve(t.Context(), dir, run, func(e Event) { events <- e }); err != nil {
				t.Error(err)
			}
		}()
		for _, c := range []struct {
			set  Archiver
			want string
		}{
			{Archiver{}, "starting"},
			{Archiver{}, ""},
			{Archiver{Starts: 1}, "stopped starting"},
			{Archiver{Paused: true}, "stopped"},
			{Archiver{Dir: "wrong password"}, "starting halted"},
			{Archiver{Dir: "unmounted"}, "starting failed starting failed"},
		} {
			synctest.Wait()
			c.set.Name = "main"
			if err := Edit(dir, func([]Archiver) ([]Archiver, error) { return []Archiver{c.set}, nil }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(retryAfter + 3*pollEvery)
			var got []string
			for len(events) > 0 {
				got = append(got, (<-events).Event)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%+v: %v, want %s", c.set, got, c.want)
			}
		}
	})
}

func FuzzList(f *testing.F) {
	f.Add([]byte(`[{"name":"a","user":"u","dir":"/a"},{"name":"b","user":"u","dir":"/b"}]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if list, err := parse(raw); err == nil && len(list) > 1 && list[0].User == list[1].User {
			t.Error("two archivers share a user")
		}
	})
}
