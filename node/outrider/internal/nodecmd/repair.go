package nodecmd

import (
	"errors"
	"log/slog"

	"outrider/node"
	"outrider/node/board"
	"outrider/node/config"
	"outrider/node/doctor"
	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
)

// repairNode is `outrider doctor --repair`.
func repairNode(a *cli.App, forget bool) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if forget {
		return forgetRepairs(a, dir)
	}
	c, _, err := datadir.LoadSettings(a, "")
	if err != nil {
		c = config.Default() // what the doctor says of it is another matter
	}
	if home.Locked(dir) {
		return &cli.Failure{
			Exit: cli.ExitConflict, Code: "running", Message: "a node is running on this data directory",
			Hint: "it repairs corrupt files at each start: restart it, or stop it and try again", Next: "systemctl restart outrider",
		}
	}
	before := node.Look(dir).Repairs
	return provision.WithHome(dir, func(h *home.Home) error {
		found, err := node.Repair(h, c, slog.New(slog.DiscardHandler))
		if a.JSON {
			return errors.Join(err, a.Emit(map[string]any{"repaired": orEmpty(found), "earlier": orEmpty(before), "kept_in": h.Kept()}))
		}
		showRepairs(a, before, found, h.Kept())
		return errors.Join(err, a.WriteErr)
	})
}

func orEmpty(list []home.Repair) []home.Repair {
	if list == nil {
		return []home.Repair{}
	}
	return list
}

func showRepairs(a *cli.App, before, found []home.Repair, kept string) {
	for _, r := range before {
		showRepair(a, "earlier ", r)
	}
	for _, r := range found {
		showRepair(a, "repaired", r)
	}
	if len(found) == 0 {
		a.Printf("nothing is damaged\n")
	}
	var size int64
	for _, r := range append(before, found...) {
		size += r.Size
	}
	if size > 0 {
		a.Printf("\nThe corrupt originals are quarantined in %s (%s).\n%s removes them.\n", cli.Clean(kept), cli.BytesText(size), a.InDir("outrider doctor --repair --forget"))
	}
}

func showRepair(a *cli.App, word string, r home.Repair) {
	a.Printf("%s  %s  %s %s\n", word, r.Time.Local().Format("2006-01-02 15:04"), cli.Clean(r.File), cli.Clean(r.Done))
	if r.Kept != "" {
		a.Printf("          copy: %s\n", cli.Clean(r.Kept))
	}
}

// forgetRepairs removes the copies, whether a node runs or not.
func forgetRepairs(a *cli.App, dir string) error {
	n, err := home.ClearRepairs(dir)
	if err != nil {
		return provision.Explain(err)
	}
	if a.JSON {
		return a.Emit(map[string]any{"removed": n})
	}
	a.Printf("removed %s of damaged files\n", cli.Plural(n, "copy", "copies"))
	return a.WriteErr
}

// damageOf gives the doctor what the folder tells of damage.
func damageOf(list []home.Repair) (out []doctor.Damage) {
	for _, r := range list {
		out = append(out, doctor.Damage{File: r.File, When: r.Time, Lost: r.Lost, Kept: r.Kept != "", InBackup: board.LostInBackup(r)})
	}
	return out
}
