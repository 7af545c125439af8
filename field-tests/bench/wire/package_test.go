package wire

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/atak/datapkg"
	"outrider/field-tests/bench"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

const packageRate = 256_000 // bit/s of one channel for both directions

// BenchmarkTAKPackage sends a data package that does not compress from a TAK client at
// one node to one at another, over 256 kb/s. The link is cut when a third of it has
// crossed, and again at two thirds.
//
//	total-s   from the upload to the checked download
//	linked-s  of these, with the link up
//	air-x     Ethernet bytes of both directions for each byte of the package
func BenchmarkTAKPackage(b *testing.B) {
	for _, c := range []struct {
		name string
		size int
		cut  time.Duration
	}{{"size=300kB", 300_000, 3 * time.Second}, {"size=10MB", 10_000_000, time.Minute}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				sendPackage(b, c.size, c.cut)
			}
		})
	}
}

func sendPackage(b *testing.B, size int, cut time.Duration) {
	ctx, cancel := context.WithTimeout(b.Context(), 3*limit)
	defer cancel()
	world := netns.New(b, linkemu.Scenario{
		Nodes: []string{"a", "b"},
		Nets:  []linkemu.Net{{Name: "air", Subnet: "10.78.0.0/24", Duplex: "half", Rate: packageRate, DelayMS: 20}},
	})
	p, err := bench.NewPair(ctx, "radio", boxes(b, world, bench.Dir(b), bench.Binary(b)))
	if err != nil {
		b.Fatal(err)
	}
	defer p.Kill()
	must := func(errs ...error) {
		b.Helper()
		if err := errors.Join(errs...); err != nil {
			b.Fatalf("%v\na: %s\nb: %s", err, p.A.Tail(), p.B.Tail())
		}
	}
	const bridge = "[atak]\nenabled = true\nlisten = \"127.0.0.1:8089\"\nlisten_https = \"127.0.0.1:8443\"\n"
	must(p.A.Append(bridge), p.B.Append(bridge), p.Up(ctx))
	_, errA := p.A.API.Login(ctx, "alice", scenario.UserPassword)
	must(errA, scenario.Poll(ctx, "bob's keys", func() (bool, error) {
		bob, err := p.B.API.Login(ctx, "bob", scenario.UserPassword)
		return err == nil && known(ctx, p.A.API, bob.ID) == nil, err
	}))
	alice, errA := takClient(ctx, world, p.A, "alice")
	bob, errB := takClient(ctx, world, p.B, "bob")
	must(errA, errB)
	defer alice.Close()
	defer bob.Close()

	noise := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{14}).Read(noise) // never fails
	var data bytes.Buffer
	must(datapkg.Make(&data, datapkg.Manifest{UID: "p", Name: "ao"}, []datapkg.File{{Path: "ao.jpg", Data: noise}}))
	sent0, got0 := world.Bytes("a", "air")
	start := time.Now()
	_, err = alice.Share(ctx, "ao.zip", data.Bytes(), "bob")
	must(err)
	for third := range int64(2) {
		must(scenario.Poll(ctx, "the next third", func() (bool, error) {
			sent, _ := world.Bytes("a", "air")
			return sent-sent0 > (third+1)*int64(size)/3, nil
		}), world.Cut("air", "a", "b"))
		<-time.After(cut)
		must(world.Heal("air", "a", "b"))
	}
	offer, err := bob.Wait(ctx, "the offer", takclient.Is("b-f-t-r"))
	must(err)
	if got, err := bob.Fetch(ctx, offer); err != nil || !bytes.Equal(got, data.Bytes()) {
		b.Fatalf("%d bytes came of %d: %v", len(got), data.Len(), err)
	}
	took := time.Since(start)
	sent, got := world.Bytes("a", "air")
	b.ReportMetric(took.Seconds(), "total-s")
	b.ReportMetric((took - 2*cut).Seconds(), "linked-s")
	b.ReportMetric(float64(sent-sent0+got-got0)/float64(data.Len()), "air-x")
}

// takClient enrols a device of a node's user, and connects it.
func takClient(ctx context.Context, world *netns.World, box *scenario.Box, user string) (*takclient.Client, error) {
	file := filepath.Join(filepath.Dir(box.Dir), user+".zip")
	if _, err := box.CLI(ctx, scenario.UserPassword+"\n", "atak", "enroll", user, "--to", file, "--address", "127.0.0.1", "--password-file", "-"); err != nil {
		return nil, err
	}
	pkg, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	id, err := takclient.Import(pkg)
	if err != nil {
		return nil, err
	}
	c, err := takclient.Dial(ctx, takclient.Options{
		Identity: id, Stream: "127.0.0.1:8089", HTTPS: "127.0.0.1:8443", UID: "ANDROID-" + user, Callsign: user, Dial: world.Node(box.Name).Dial,
	})
	if err != nil {
		return nil, err
	}
	go func() { // as devices do: the bridge closes a stream that says nothing
		for tick := time.Tick(15 * time.Second); ctx.Err() == nil; <-tick {
			_ = c.Ping(ctx) // a stream that has ended shows where it is waited on
		}
	}()
	return c, c.Ping(ctx)
}
