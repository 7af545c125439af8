package atak

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

// BenchmarkFirstTrack is the time from a client's first packet, with TLS, to somebody's
// position on its map. With closed keys the node has just started and opens them first.
func BenchmarkFirstTrack(b *testing.B) {
	r := scenario.NewRig(b)
	ctx, dir, must := b.Context(), r.Dir, r.Must
	box, addr := r.Blank("alpha", scenario.Binary(b), "127.0.0.1"), fmt.Sprint("127.0.0.1:", r.Ports(1)[0])
	r.Prepare(box, fmt.Sprintf("[atak]\nenabled = true\nlisten = %q\nlisten_https = \"127.0.0.1:0\"\ninterval_s = 1\n", addr))
	r.Found(box, "eagle", "alice")
	must(box.HostUser(ctx, "bob"))
	must(box.Up(ctx))
	listens := func() {
		must(scenario.Poll(ctx, "the bridge", func() (bool, error) {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				return false, err
			}
			return true, conn.Close()
		}))
	}
	listens()
	enrol := func(user string) func() *takclient.Client {
		file := filepath.Join(dir, user+".zip")
		_, err := box.CLI(ctx, scenario.UserPassword+"\n", "atak", "enroll", user, "--to", file, "--password-file", "-")
		must(err)
		pkg, err := os.ReadFile(file)
		must(err)
		id, err := takclient.Import(pkg)
		must(err)
		return func() *takclient.Client {
			c, err := takclient.Dial(ctx, takclient.Options{Identity: id, Stream: addr, UID: "ANDROID-" + user, Callsign: user})
			must(err)
			return c
		}
	}
	alice, bob := enrol("alice"), enrol("bob")()
	located, first := func(r takclient.Received) bool { return r.Point.Lat == 59.5 }, alice()
	must(scenario.Poll(ctx, "bob's position", func() (bool, error) { return len(first.All(located)) > 0, bob.Position(59.5, 10.5) }))
	first.Close()
	bob.Close()
	for _, keys := range []string{"open", "closed"} {
		b.Run("keys="+keys, func(b *testing.B) {
			for b.Loop() {
				if keys == "closed" {
					b.StopTimer()
					must(box.Stop())
					must(box.Up(ctx))
					listens()
					b.StartTimer()
				}
				c := alice()
				_, err := c.Wait(ctx, "a track", located)
				must(err)
				c.Close()
			}
			b.ReportMetric(b.Elapsed().Seconds()*1000/float64(b.N), "ms")
		})
	}
}
