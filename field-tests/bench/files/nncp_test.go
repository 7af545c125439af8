package files

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"outrider/field-tests/bench"
)

// nncp seals each file into its spool, moves the spool to a folder and from there
// to the other spool, and opens what came. It uses no network.
var nncp = peer{"nncp", "nncp-file", func(b *testing.B, c cargo) (time.Duration, time.Duration) {
	ctx, cancel := context.WithTimeout(b.Context(), runLimit)
	defer cancel()
	dir := bench.Dir(b)
	defer os.RemoveAll(dir)
	at := func(name string) string { return filepath.Join(dir, name) }
	keys := [2]map[string]string{nncpKeys(ctx, b), nncpKeys(ctx, b)}
	for i, name := range []string{"a", "b"} {
		own, other := keys[i], keys[1-i]
		conf := fmt.Sprintf(`{"spool": %q, "log": %q, "noprogress": true,
			"self": {%s, "exchprv": %q, "signprv": %q, "noiseprv": %q},
			"neigh": {"self": {%[3]s}, "other": {%[7]s, "incoming": %q}}}`,
			at(name), at(name+".log"), nncpPublic(own), own["exchprv"], own["signprv"], own["noiseprv"], nncpPublic(other), at("out"))
		if err := os.WriteFile(at(name+".hjson"), []byte(conf), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	for _, name := range []string{"a", "b", "stick", "out"} {
		if err := os.Mkdir(at(name), 0o750); err != nil {
			b.Fatal(err)
		}
	}
	run := func(node, verb string, args ...string) {
		output(ctx, b, "nncp-"+verb, append([]string{"-cfg", at(node + ".hjson"), "-quiet"}, args...)...)
	}
	start := time.Now()
	for name := range c.sums {
		run("a", "file", filepath.Join(c.path, name), "other:"+filepath.Join(c.name(), name))
	}
	run("a", "xfer", "-mkdir", "-tx", at("stick"))
	run("b", "xfer", "-rx", at("stick"))
	run("b", "toss")
	took := time.Since(start)
	c.compare(b, at("out"))
	return took, 0
}}

var nncpKey = regexp.MustCompile(`(\w+): ([A-Z2-7]{52,})`)

func nncpKeys(ctx context.Context, b *testing.B) map[string]string {
	keys := map[string]string{}
	for _, m := range nncpKey.FindAllStringSubmatch(output(ctx, b, "nncp-cfgnew", "-nocomments"), -1) {
		keys[m[1]] = m[2]
	}
	return keys
}

func nncpPublic(k map[string]string) string {
	return fmt.Sprintf(`"id": %q, "exchpub": %q, "signpub": %q, "noisepub": %q`, k["id"], k["exchpub"], k["signpub"], k["noisepub"])
}

// output runs a peer's command.
func output(ctx context.Context, b *testing.B, command string, args ...string) string {
	b.Helper()
	out, err := exec.CommandContext(ctx, command, args...).CombinedOutput()
	if err != nil {
		b.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}
