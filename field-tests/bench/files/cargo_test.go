package files

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"outrider/field-tests/bench"
)

// A cargo is a file of noise, or a folder of such.
type cargo struct {
	path string
	sums map[string][sha256.Size]byte // by the name below the cargo's own
}

func (c cargo) name() string { return filepath.Base(c.path) }

// bigSize returns the size of the big file, and the name of its benchmarks.
func bigSize(b *testing.B) (int64, string) {
	text := os.Getenv("OUTRIDER_BENCH_MIB")
	if text == "" {
		return 1 << 30, "size=1GiB"
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		b.Fatalf("OUTRIDER_BENCH_MIB is %q, want a number of MiB", text)
	}
	return n << 20, fmt.Sprintf("size=%dMiB", n)
}

// bigFile makes one file.
func bigFile(b *testing.B, size int64) cargo {
	c := cargo{path: filepath.Join(bench.Dir(b), "noise.bin")}
	sum, err := writeNoise(c.path, rand.NewChaCha8([32]byte{1}), size, true)
	if err != nil {
		b.Fatal(err)
	}
	c.sums = map[string][sha256.Size]byte{".": sum}
	return c
}

// smallFiles makes a folder of n files of 1 KiB.
func smallFiles(b *testing.B, n int) cargo {
	c := cargo{path: filepath.Join(bench.Dir(b), "many"), sums: map[string][sha256.Size]byte{}}
	if err := os.Mkdir(c.path, 0o750); err != nil {
		b.Fatal(err)
	}
	noise := rand.NewChaCha8([32]byte{2})
	for i := range n {
		name := fmt.Sprintf("%05d.bin", i)
		sum, err := writeNoise(filepath.Join(c.path, name), noise, 1024, i == n-1)
		if err != nil {
			b.Fatal(err)
		}
		c.sums[name] = sum
	}
	return c
}

// writeNoise syncs on demand, so that the disk is idle when the clock starts.
func writeNoise(path string, noise io.Reader, size int64, sync bool) (sum [sha256.Size]byte, err error) {
	f, err := os.Create(path)
	if err != nil {
		return sum, err
	}
	h := sha256.New()
	if _, err = io.CopyN(io.MultiWriter(f, h), noise, size); err == nil && sync {
		err = f.Sync()
	}
	return [sha256.Size]byte(h.Sum(nil)), errors.Join(err, f.Close())
}

// arrived tells cheaply whether all files stand under their names in a folder.
func (c cargo) arrived(folder string) bool {
	for name := range c.sums {
		if _, err := os.Stat(filepath.Join(folder, c.name(), name)); err != nil {
			return false
		}
	}
	return true
}

// compare fails unless a folder holds the cargo, byte for byte.
func (c cargo) compare(b *testing.B, folder string) {
	b.Helper()
	top := filepath.Join(folder, c.name())
	got := map[string][sha256.Size]byte{}
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		h := sha256.New()
		if _, err := io.Copy(h, f); err != nil {
			return err
		}
		name, err := filepath.Rel(top, path)
		got[name] = [sha256.Size]byte(h.Sum(nil))
		return err
	})
	if err != nil || !maps.Equal(got, c.sums) {
		b.Fatalf("%s is not what was sent (%d files of %d): %v", top, len(got), len(c.sums), err)
	}
}
