package chatcmd

import (
	"strings"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/lang"
	"outrider/node/outrider/internal/cli"
)

// showWhy prints the node's explanation of a message's delivery state in the user's language: a
// summary, the facts, what happens next, and what the user can do.
func showWhy(a *cli.App, w wire.Why) {
	l := lang.Of(language(a))
	say := func(s *wire.Sentence) string {
		if s == nil {
			return ""
		}
		return cli.Clean(chat.Sentence(*s).In(l.Code))
	}
	a.Printf("%s\n", say(&w.SummarySaid))
	for _, f := range w.FactsSaid {
		a.Printf("  - %s\n", say(&f))
	}
	if s := say(w.NextSaid); s != "" {
		a.Printf("%s: %s\n", l.Node.Plain("next"), s)
	}
	if s := say(w.TodoSaid); s != "" {
		a.Printf("%s: %s\n", l.Node.Plain("todo"), s)
	}
}

// language returns the language of the user's locale if there is a translation for it, and
// otherwise "en". The first variable that is set decides (POSIX.1-2024, 8.2).
func language(a *cli.App) string {
	for _, name := range []string{"LC_ALL", "LC_MESSAGES", "LANG"} {
		if v := a.Env(name); v != "" {
			if code, _, _ := strings.Cut(strings.ToLower(v), "_"); lang.Has(code) {
				return code
			}
			return "en"
		}
	}
	return "en"
}
