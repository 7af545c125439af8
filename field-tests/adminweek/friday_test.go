package adminweek

import (
	"path/filepath"
	"slices"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/fleet/note/notetest"
)

func friday(w *week) {
	const version = "7.0.0"
	program := filepath.Join(w.Dir, "outrider-"+version)
	w.Must(scenario.Stamped(program, version))
	reaches := func(b *scenario.Box, state string) {
		w.Helper()
		w.until(b.Name+" to be "+state, func() bool {
			time.Sleep(100 * time.Millisecond) // the list is no cheap question
			var all wire.Nodes                 // bob's node is away during its own turn
			err := w.operator(w.bob).Do(w.Step(), "GET", "/v1/nodes", nil, &all)
			return err == nil && slices.ContainsFunc(all.Nodes, func(n wire.ListedNode) bool { return n.ID == w.ids[b] && n.Update != nil && n.Update.State == state })
		})
	}
	w.Must(w.dave.Stop())
	w.does(w.carol, "nodes", "ask")
	w.refused(w.carol, "only a full admin", "update", "add", version, notetest.Binary(w.T, version))
	w.does(w.bob, "update", "add", version, program)
	reaches(w.carol, "waiting")
	w.refused(w.carol, "only a full admin", "update", "start", version)
	w.does(w.bob, "update", "start", version, "--watch", "1s")
	reaches(w.carol, "done")
	reaches(w.bob, "done")
	reaches(w.dave, "sent")
	w.Login(w.bob, w.bob.Name)
	w.send(w.bob, w.dave, "written on Saturday")

	w.Must(w.dave.Up(w.Step()))
	reaches(w.dave, "done")
	w.Login(w.dave, w.dave.Name)
	w.has(w.dave, "written on Saturday")
	if got := get[wire.Health](w, w.dave, "/v1/health").Version; got != version {
		w.Errorf("dave runs %s on Sunday", got)
	}
}
