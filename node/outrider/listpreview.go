package main

import (
	"fmt"
	"strings"

	"outrider/offline/invite"
)

// explainList says on standard error how a list was read.
func explainList(a *app, l invite.List) {
	if a.json {
		return
	}
	for _, c := range l.Columns {
		if c.Heading != "" {
			c.Letter += " (" + shorten(c.Heading) + ")"
		}
		fmt.Fprintf(a.err, "column %s: %s\n", clean(c.Letter), strings.ReplaceAll(c.Use, "_", " "))
	}
	showNotes(a, l.Notes)
}

func showNotes(a *app, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(a.err, "note:", clean(note))
	}
}
