package main

import (
	"errors"
	"log/slog"

	"outrider/node"
	"outrider/node/config"
	"outrider/node/doctor"
	"outrider/node/home"
)

// repairNode is `outrider doctor --repair`.
func repairNode(a *app, forget bool) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if forget {
		return forgetRepairs(a, dir)
	}
	c, _, err := loadConfig(a, "")
	if err != nil {
		c = config.Default() // what the doctor says of it is another matter
	}
	if home.Locked(dir) {
		return &failure{
			exit: exitConflict, code: "running", message: "a node is running on this data directory",
			hint: "it repairs corrupt files at each start: restart it, or stop it and try again", next: "systemctl restart outrider",
		}
	}
	before := node.Look(dir).Repairs
	return withHome(dir, func(h *home.Home) error {
		found, err := node.Repair(h, c, slog.New(slog.DiscardHandler))
		if a.json {
			return errors.Join(err, a.emit(map[string]any{"repaired": orEmpty(found), "earlier": orEmpty(before), "kept_in": h.Kept()}))
		}
		showRepairs(a, before, found, h.Kept())
		return errors.Join(err, a.werr)
	})
}

func orEmpty(list []home.Repair) []home.Repair {
	if list == nil {
		return []home.Repair{}
	}
	return list
}

func showRepairs(a *app, before, found []home.Repair, kept string) {
	for _, r := range before {
		showRepair(a, "earlier ", r)
	}
	for _, r := range found {
		showRepair(a, "repaired", r)
	}
	if len(found) == 0 {
		a.printf("nothing is damaged\n")
	}
	var size int64
	for _, r := range append(before, found...) {
		size += r.Size
	}
	if size > 0 {
		a.printf("\nThe corrupt originals are quarantined in %s (%s).\n%s removes them.\n", clean(kept), bytesText(size), a.inDir("outrider doctor --repair --forget"))
	}
}

func showRepair(a *app, word string, r home.Repair) {
	a.printf("%s  %s  %s %s\n", word, r.Time.Local().Format("2006-01-02 15:04"), clean(r.File), clean(r.Done))
	if r.Kept != "" {
		a.printf("          copy: %s\n", clean(r.Kept))
	}
}

// forgetRepairs removes the copies, whether a node runs or not.
func forgetRepairs(a *app, dir string) error {
	n, err := home.ClearRepairs(dir)
	if err != nil {
		return setupError(err)
	}
	if a.json {
		return a.emit(map[string]any{"removed": n})
	}
	a.printf("removed %s of damaged files\n", plural(n, "copy", "copies"))
	return a.werr
}

// damageOf gives the doctor what the folder tells of damage.
func damageOf(list []home.Repair) (out []doctor.Damage) {
	for _, r := range list {
		out = append(out, doctor.Damage{File: r.File, When: r.Time, Lost: r.Lost, Kept: r.Kept != ""})
	}
	return out
}
