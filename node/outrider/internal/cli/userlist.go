package cli

import (
	"fmt"
	"path/filepath"
	"strings"

	"outrider/offline/invite"
)

// ExplainList says on standard error how a list was read.
func ExplainList(a *App, l invite.List) {
	if a.JSON {
		return
	}
	for _, c := range l.Columns {
		if c.Heading != "" {
			c.Letter += " (" + Shorten(c.Heading) + ")"
		}
		fmt.Fprintf(a.Err, "column %s: %s\n", Clean(c.Letter), strings.ReplaceAll(c.Use, "_", " "))
	}
	ShowNotes(a, l.Notes)
}

func ShowNotes(a *App, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(a.Err, "note:", Clean(note))
	}
}

// NamesInList reads the names or ids in a list of people.
func NamesInList(a *App, path string) (names []string, err error) {
	raw, err := ReadWhole(path, invite.MaxBytes)
	if err != nil {
		return nil, err
	}
	list, err := invite.Parse(raw, func(string) error { return nil })
	if err != nil {
		return nil, &Failure{Exit: ExitUsage, Code: "bad_list", Message: Shorten(filepath.Base(path)) + ": " + strings.ReplaceAll(err.Error(), "\n", "; "), Hint: "nothing was changed"}
	}
	ExplainList(a, list)
	for _, p := range list.People {
		names = append(names, p.Name)
	}
	return names, nil
}
