package repo

import (
	"regexp"
	"strings"
	"testing"
)

// A mechanism exists once. Go files outside it must not look like another implementation.
type mechanism struct {
	use      string
	patterns patterns
	examples []string          // that the patterns must find
	allowed  map[string]string // beginning of a path: the reason
}

var mechanisms = []mechanism{{
	use:      "keep.Replace, keep.Pending or keep.Rename, which sync the file and its folder",
	patterns: compileAll(`os\.Rename\b`, `unix\.Rename`, `syscall\.Rename`),
	examples: []string{`os.Rename(path+".new", path)`, `unix.Renameat2(`},
	allowed: map[string]string{
		"store/keep/":                            "the implementation",
		"store/internal/vfs/":                    "the store's file system, in which tests simulate power cuts",
		"field-tests/":                           "build caches",
		"node/api/echobot/":                      "an example that needs only the standard library",
		"node/board/restore.go":                  "moves many files, then syncs once",
		"node/home/aside.go":                     "moves many files, then syncs once",
		"node/outrider/internal/setup/":          "moves many files; tests interrupt each step",
		"node/folder/unpack.go":                  "probes the file system",
		"node/maps/uploads.go":                   "records progress in a name, and may lose the last step",
		"node/internal/admin/activity/events.go": "rotates a log",
		"node/report/":                           "rotates logs",
		"offline/coresync/ledger.go":             "rotates a log",
		"offline/compliance/journal.go":          "rotates a log",
		"offline/compliance/prune.go":            "the journal must stay open and locked while it is replaced",
	},
}, {
	use:      "keep.Lock, keep.OpenLocked or keep.CreateLocked",
	patterns: compileAll(`Flock\(`),
	examples: []string{`syscall.Flock(fd, how)`, `unix.FcntlFlock(`},
	allowed:  map[string]string{"store/keep/lock.go": "the implementation"},
}, {
	use: "golang.org/x/time/rate, or mesh/internal/limit in deterministic code",
	patterns: compileAll(`type (\w*[lL]imiter|(token|leaky)?[bB]ucket|allowance|throttle) struct`, `tokens +float`,
		`Duration\([\w.]*[bB]urst ?- ?1\)`, `= (max|later)\([\w.]+, now\)( \+|\.Add)`),
	examples: []string{`type bucket struct{`, `every*time.Duration(burst-1)`, `a.until = max(a.until, now) + cost`},
	allowed: map[string]string{
		"mesh/internal/":              "deterministic code, which must not use floating point",
		"media/cascade/internal/hop/": "models the queue of a link whose rate changes",
		"node/internal/base/paths/":   "schedules receipts at random times",
	},
}, {
	use:      "mesh/egress, which keeps radio silence",
	patterns: compileAll(`net\.(Listen|ListenTCP|Dial|DialTCP|DialTimeout)\("tcp`, `= &?net\.Dialer\{`, `\(&net\.Dialer\{`, ` net\.Dialer\n`, `net\.(DefaultResolver|Lookup)`, `http\.(DefaultClient|DefaultTransport|Get\()`),
	examples: []string{`net.Listen("tcp", a)`, `d := net.Dialer{}`, `(&net.Dialer{}).Dial`, `net.LookupHost(`},
	allowed: map[string]string{
		"mesh/egress/":            "the implementation",
		"field-tests/":            "no part of a node",
		"node/outrider/":          "commands, in processes of their own",
		"node/doctor/":            "a command",
		"node/config/check.go":    "only tests whether a port is free",
		"node/api/wire/client.go": "a Unix socket",
		"node/linkpreview/":       "passes its dialer to egress",
		"offline/coresync/dev":    "a core for development",
	},
}, {
	use:      "users.Service.OpenKeys, which counts wrong passwords",
	patterns: compileAll(`Accounts\.OpenKeys\(`, ` chat\.OpenKeys\(`),
	examples: []string{`h.Accounts.OpenKeys(ctx`, `= chat.OpenKeys(ctx`},
	allowed: map[string]string{
		"node/chat/":            "the implementation",
		"node/home/":            "stores the keys",
		"node/admin/devices.go": "reads the keystore again during a login that has passed the check",
		"node/internal/identity/linking/reception.go": "guesses from other nodes have their own limit, and lock nothing",
		"node/internal/identity/linking/visit.go":     "only the user's own node judges a visitor's password",
		"field-tests/": "no part of a node",
	},
}, {
	use:      "node/internal/base/sleep",
	patterns: compileAll(`func (sleep|pause)\(ctx context\.Context, \w+ time\.Duration\)`),
	examples: []string{`func sleep(ctx context.Context, d time.Duration) {`},
	allowed: map[string]string{
		"mesh/cla/p2p/": "cannot import a package of the node",
		"field-tests/":  "cannot import a package in node/internal",
	},
}, {
	use:      "offline/table, which reads what spreadsheets save",
	patterns: compileAll(`csv\.NewReader\(`, `"sep="`, `"xl/`),
	examples: []string{`csv.NewReader(f)`, `zip.Open("xl/workbook.xml")`},
	allowed: map[string]string{
		"offline/table/":             "the implementation",
		"field-tests/bench/figures/": "must read back exactly what it wrote",
	},
}}

// patterns each begin with a literal, which is much faster to search for than one alternation.
type patterns []*regexp.Regexp

func compileAll(expressions ...string) (all patterns) {
	for _, e := range expressions {
		all = append(all, regexp.MustCompile(e))
	}
	return all
}

func (all patterns) find(data []byte) []byte {
	for _, p := range all {
		if found := p.Find(data); found != nil {
			return found
		}
	}
	return nil
}

func (m mechanism) allows(path string) bool {
	for prefix := range m.allowed {
		if strings.HasPrefix(path, prefix) {
			return true
		}
	}
	return false
}

func TestMechanismsExistOnce(t *testing.T) {
	for _, m := range mechanisms {
		for _, example := range m.examples {
			if m.patterns.find([]byte(example)) == nil {
				t.Errorf("the search does not find %q", example)
			}
		}
	}
	eachFile(t, func(path string, data []byte) {
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, m := range mechanisms {
			if found := m.patterns.find(data); found != nil && !m.allows(path) {
				t.Errorf("%s has %q: use %s", path, found, m.use)
			}
		}
	})
}
