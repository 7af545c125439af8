// Package card gives a test an SD card: an ext4 image with the feature encrypt, mounted through a
// loop device. The image holds only what the kernel has written out, as a real card does.
package card

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"outrider/field-tests/tier"
)

// A Card is mounted at Dir until the test ends.
type Card struct {
	Dir   string
	image string
	tb    testing.TB
}

func blank(tb testing.TB) *Card {
	tier.Needs(tb, "mkfs.ext4")
	if os.Geteuid() != 0 {
		tb.Skip("mounting an image needs root")
	}
	dir, err := os.MkdirTemp("", "card") // short, because sockets lie below it
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { os.RemoveAll(dir) })
	c := &Card{Dir: filepath.Join(dir, "at"), image: filepath.Join(dir, "image"), tb: tb}
	c.run("mkdir", c.Dir)
	c.run("chmod", "755", dir)
	return c
}

// New returns an empty card of a size such as "16M".
func New(tb testing.TB, size string) *Card {
	c := blank(tb)
	c.run("mkfs.ext4", "-q", "-b", "4096", "-O", "encrypt", c.image, size)
	return c.mount()
}

func (c *Card) run(program string, args ...string) {
	c.tb.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		c.tb.Fatalf("%s %q: %v: %s", program, args, err, out)
	}
}

func (c *Card) mount() *Card {
	c.run("mount", "-o", "loop,noinit_itable,commit=600", c.image, c.Dir) // the image changes when somebody syncs
	c.tb.Cleanup(func() { c.run("umount", "--lazy", c.Dir) })
	return c
}

// Pull returns the card as another machine would find it after a power cut at this moment.
func (c *Card) Pull(tb testing.TB) *Card {
	pulled := blank(tb)
	pulled.run("cp", "--sparse=always", c.image, pulled.image)
	return pulled.mount()
}

// Trim discards the free space.
func (c *Card) Trim() {
	c.run("sync", "--file-system", c.Dir)
	c.run("fstrim", c.Dir)
}

// Find returns those of words that occur anywhere on the card, including its free space.
func (c *Card) Find(words ...string) (found []string) {
	c.run("sync", "--file-system", c.Dir)
	raw, err := os.ReadFile(c.image)
	if err != nil {
		c.tb.Fatal(err)
	}
	for _, w := range words {
		if bytes.Contains(raw, []byte(w)) {
			found = append(found, w)
		}
	}
	return found
}
