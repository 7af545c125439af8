package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
)

// BenchmarkInvite is from the command until all sheets are written and three groups
// are pushed, on a running node.
func BenchmarkInvite(b *testing.B) {
	for _, people := range []int{30, 2000} {
		b.Run(fmt.Sprint("people=", people), func(b *testing.B) {
			ctx := b.Context()
			for b.Loop() {
				b.StopTimer()
				r := scenario.NewRig(b)
				box, dir, must := r.Blank("alpha", scenario.Binary(b), "127.0.0.1"), r.Dir, r.Must
				r.Prepare(box, "")
				must(box.CreateNetwork(ctx, "eagle"))
				must(box.Up(ctx))
				names := "Name,Group\n"
				for i := range people {
					names += fmt.Sprintf("p%02d,section-%d\n", i, i%3)
				}
				list, sheets := filepath.Join(dir, "names.csv"), filepath.Join(dir, "sheets.html")
				must(os.WriteFile(list, []byte(names), 0o600))
				b.StartTimer()
				_, err := box.CLI(ctx, scenario.AdminPassword+"\n", "user", "invite", list, "--out", sheets, "--address", box.GossipAddr(), "--admin-password-file", "-")
				must(err)
				if raw, err := os.ReadFile(sheets); err != nil || strings.Count(string(raw), "<article>") != people {
					b.Fatalf("not %d sheets: %v", people, err)
				}
			}
			b.ReportMetric(b.Elapsed().Seconds()/float64(b.N), "s")
		})
	}
}
