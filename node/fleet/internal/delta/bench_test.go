package delta

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/fileseal"
)

// BenchmarkUpdateSize builds Outrider without and with the 23 lines of testdata/fix.go.txt,
// which add code, a type and strings. It reports the encrypted sizes of the delta and of the
// whole binary, and the size of bsdiff's patch if that is installed.
func BenchmarkUpdateSize(b *testing.B) {
	b.Chdir("../../../..")
	b.Setenv("CGO_ENABLED", "0")
	dir := b.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	const overlay = `{"Replace": {"node/tak/fix.go": "node/fleet/internal/delta/testdata/fix.go.txt"}}`
	if err := os.WriteFile(path("overlay"), []byte(overlay), 0o600); err != nil {
		b.Fatal(err)
	}
	build := func(version, overlay string) []byte {
		return produce(b, path(version), "go", "build", "-trimpath", "-buildvcs=false", "-overlay="+overlay,
			"-ldflags=-s -w -buildid= -X main.version="+version, "-o", path(version), "./node/outrider")
	}
	base, target := build("1.0.0", ""), build("1.0.1", path("overlay"))
	var delta []byte
	for b.Loop() {
		delta = roundTrip(b, base, target)
	}
	b.ReportMetric(encryptedMB(b, delta), "delta-MB")
	b.ReportMetric(encryptedMB(b, target), "whole-MB")
	apply := func() error { return Apply(io.Discard, section(base), section(delta), int64(len(target))) }
	b.ReportMetric(float64(allocated(b, apply))/1e6, "apply-MB")
	if _, err := exec.LookPath("bsdiff"); err == nil {
		patch := produce(b, path("patch"), "bsdiff", path("1.0.0"), path("1.0.1"), path("patch"))
		b.ReportMetric(float64(len(patch))/1e6, "bsdiff-MB")
	}
}

// produce runs a command, and returns the file that it wrote.
func produce(b *testing.B, file, command string, args ...string) []byte {
	if out, err := exec.Command(command, args...).CombinedOutput(); err != nil {
		b.Fatalf("%s: %v: %s", command, err, out)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	return content
}

type discardLeaves struct{}

func (discardLeaves) WriteLeaf(int, []byte) error { return nil }

func encryptedMB(b *testing.B, content []byte) float64 {
	seal, err := fileseal.EncryptRootless(bytes.NewReader(content), discardLeaves{}, envelope.PadBucket)
	if err != nil {
		b.Fatal(err)
	}
	return float64(seal.Blob.Length) / 1e6
}
