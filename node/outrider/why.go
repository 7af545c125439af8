package main

import (
	"strings"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/lang"
)

func showWhy(a *app, w wire.Why) {
	l := lang.Of(language(a))
	say := func(s *wire.Sentence) string {
		if s == nil {
			return ""
		}
		return clean(chat.Sentence(*s).In(l.Code))
	}
	a.printf("%s\n", say(&w.SummarySaid))
	for _, f := range w.FactsSaid {
		a.printf("  - %s\n", say(&f))
	}
	if s := say(w.NextSaid); s != "" {
		a.printf("%s: %s\n", l.Node.Plain("next"), s)
	}
	if s := say(w.TodoSaid); s != "" {
		a.printf("%s: %s\n", l.Node.Plain("todo"), s)
	}
}

// language is that of the user's locale if sentences can be said in it, else
// English (POSIX.1-2024, 8.2: the first of these that is set counts).
func language(a *app) string {
	for _, name := range []string{"LC_ALL", "LC_MESSAGES", "LANG"} {
		if v := a.env(name); v != "" {
			if code, _, _ := strings.Cut(strings.ToLower(v), "_"); lang.Has(code) {
				return code
			}
			return "en"
		}
	}
	return "en"
}
