package steer

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// sent is what a node has put on all its links, and how many of them are up.
func sent(p rig.Person) (bytes uint64, up int) {
	links, err := p.API.Links(p.Ctx)
	rig.Must(p.TB, err)
	for _, l := range links {
		if bytes += l.TxBytes; l.Up {
			up++
		}
	}
	return bytes, up
}

func TestFiveReadersCostOneCopy(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	readers, names := []rig.Person{bob}, []string{"bob", "carol", "dave", "erin", "frank"}
	r := scenario.NewRig(t).Patient(5 * time.Minute)
	for _, name := range names[1:] {
		box := r.Blank(name, alice.Bin, alice.IP)
		r.Prepare(box, "")
		r.Join(alice.Box, box, name)
		rig.Must(t, box.Up(alice.Ctx))
		readers = append(readers, rig.Person{Box: box, User: name, TB: t, Ctx: alice.Ctx})
	}
	for _, p := range readers {
		p.Login()
	}
	alice.Poll("all keys", func() (bool, error) {
		out, err := alice.CLI(alice.Ctx, "", "--json", "user", "list")
		return strings.Count(out, `"has_keys":true`) == len(readers)+1, err
	})
	alice.Run(append([]string{"group", "create", "Convoy"}, names...)...)
	alice.Run("send", "group:Convoy", "the map follows")
	for _, p := range readers {
		p.Until("the map follows", "inbox", "list", "group:Convoy")
	}
	// Readers without a link to each other rightly fetch from the sender, and the text
	// can reach everyone before the last links are up.
	for _, p := range readers {
		p.Poll("links to all other nodes", func() (bool, error) {
			_, up := sent(p)
			return up == len(readers), nil
		})
	}
	all := func() (n uint64) {
		for _, p := range readers {
			bytes, _ := sent(p)
			n += bytes
		}
		return n
	}

	data := make([]byte, 16<<20)
	rand.NewChaCha8([32]byte{5}).Read(data)
	own, _ := sent(alice)
	others := all()
	_, err := alice.CLI(alice.Ctx, string(data), "file", "send", "group:Convoy", "-", "--name", "map.bin")
	rig.Must(t, err)
	for _, p := range readers {
		got(t, p, messageOf(p, "map.bin"), data)
	}
	after, links := sent(alice)
	copies, together := float64(after-own)/float64(len(data)), float64(after-own+all()-others)/float64(len(data))
	t.Logf("the sender sent %.2f copies over %d links, all together %.2f", copies, links, together)
	if copies > 1.3 || together > 5.3 { // padding is 3 % here
		t.Error("that is too much")
	}
}
