package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"outrider/node/api/wire"
	"outrider/offline/typed"
)

// didYouMean suggests up to three of the names that are closest to a mistyped word.
// It returns "" if none is close, or if the word is one of them.
func didYouMean(word string, names []string) string {
	if len(word) > 128 {
		return ""
	}
	word = typed.NameKey(word)
	limit := min(2, len(word)/2)
	var closest []string
	for _, name := range names {
		key := typed.NameKey(name)
		d := typed.Distance(word, key)
		if len(word) >= 2 && strings.HasPrefix(key, word) || sameLetters(word, key) && d == 2 {
			d = min(d, 1)
		}
		switch {
		case d == 0:
			return ""
		case d < limit:
			limit, closest = d, []string{name}
		case d == limit && name != "" && len(closest) < 3 && !slices.Contains(closest, name):
			closest = append(closest, name)
		}
	}
	if closest == nil {
		return ""
	}
	return "did you mean " + strings.Join(closest, " or ") + "?"
}

// sameLetters lets two swapped letters count as one mistake.
func sameLetters(a, b string) bool {
	return slices.Equal(slices.Sorted(slices.Values([]rune(a))), slices.Sorted(slices.Values([]rune(b))))
}

// UnknownVerb reports a word that is neither a subcommand of cmd nor one of names.
func UnknownVerb(cmd *cobra.Command, word string, names ...string) error {
	f := &Failure{Exit: ExitUsage, Code: "usage", Message: fmt.Sprintf("%s has no command %q", cmd.CommandPath(), Shorten(word)), Next: cmd.CommandPath() + " --help"}
	for _, c := range cmd.Commands() {
		if strings.EqualFold(c.Name(), word) || slices.Contains(c.SuggestFor, word) {
			f.Hint = "did you mean " + c.Name() + "?"
			return f
		}
		if !c.Hidden {
			names = append(names, c.Name())
		}
	}
	f.Hint = didYouMean(word, names)
	return f
}

func SuggestFlag(cmd *cobra.Command, err error) string {
	word, unknown := strings.CutPrefix(err.Error(), "unknown flag: ")
	if !unknown {
		return ""
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	return didYouMean(word, names)
}

// SuggestNames adds similar names to a "not found" error. The placeholders in the
// command's usage line say what each argument names.
func SuggestNames(ctx context.Context, a *App, cmd *cobra.Command, err error) {
	f, ok := errors.AsType[*Failure](err)
	if !ok || f.Exit != ExitMissing {
		return
	}
	placeholders := strings.Fields(cmd.Use)[1:]
	c, err := a.Client()
	if err != nil || len(placeholders) == 0 {
		return
	}
	for i, arg := range cmd.Flags().Args() {
		kind := strings.Trim(placeholders[min(i, len(placeholders)-1)], "[].")
		if prefix, title, _ := strings.Cut(arg, ":"); kind != "TEXT" && (prefix == "group" || prefix == "room") {
			kind, arg = "TITLE", title
		}
		if kind == "WHO" && cmd.Name() == "node" {
			kind = "NODE"
		}
		if hint := didYouMean(arg, knownNames(ctx, c, kind)); hint != "" {
			f.Hint = JoinHints(f.Hint, hint)
			return
		}
	}
}

// knownNames lists what a placeholder can stand for, as far as the caller may see it.
func knownNames(ctx context.Context, c *Client, placeholder string) (names []string) {
	get := func(path string, out any) { _, _ = c.Call(ctx, http.MethodGet, path, nil, out) } // no list, no suggestion
	switch placeholder {
	case "TO", "USER", "WHO", "WHOM":
		var all wire.Users
		get("/v1/users", &all)
		for _, u := range all.Users {
			names = append(names, u.Name)
		}
	case "NODE":
		var all wire.Nodes
		get("/v1/nodes", &all)
		for _, n := range all.Nodes {
			names = append(names, n.Name)
		}
	case "TITLE":
		var all wire.Rooms
		get("/v1/rooms", &all)
		for _, r := range all.Rooms {
			names = append(names, r.Title)
		}
	}
	return names
}
