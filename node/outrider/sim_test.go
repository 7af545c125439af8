package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/mesh/sim"
	"outrider/mesh/sim/squad"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/tree"
)

func simHelp() string {
	c, _, _ := tree.Commands().Find([]string{"sim"})
	return c.Long
}

// helpTables returns the indented blocks of a help text as files.
func helpTables(t *testing.T, text string) (files []string) {
	t.Helper()
	var b strings.Builder
	for line := range strings.Lines(text + "\n\n") {
		if row, ok := strings.CutPrefix(line, "    "); ok {
			b.WriteString(row)
		} else if b.Len() > 0 {
			name := filepath.Join(t.TempDir(), "table.csv")
			if err := os.WriteFile(name, []byte(b.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			files = append(files, name)
			b.Reset()
		}
	}
	return files
}

func simulate(t *testing.T, args ...string) (code int, out, errOut string) {
	t.Helper()
	var o, e strings.Builder
	code = run(t.Context(), append([]string{"sim"}, args...), strings.NewReader(""), &o, &e)
	return code, o.String(), e.String()
}

// The exercise in the help plays as it stands there.
func TestSimHelpPlays(t *testing.T) {
	files := helpTables(t, simHelp())
	if len(files) != 2 {
		t.Fatalf("%d tables in the help, want a trace and a workload", len(files))
	}
	code, out, errOut := simulate(t, "--trace", files[0], "--load", files[1], "--json")
	var r sim.Report
	if err := json.Unmarshal([]byte(out), &r); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v: %s%s", code, err, out, errOut)
	}
	// The first message waits on the convoy, the second is for somebody who is
	// met only later.
	if r.Nodes != 3 || r.Contacts != 2 || r.Messages != 2 || r.Delivered != 1 || r.Oracle != 1 || r.Delay.MedianS < 3600 || r.Delay.MedianS > 3660 {
		t.Errorf("%+v", r)
	}
	// In a room of all three the convoy reads both, too.
	code, out, errOut = simulate(t, "--trace", files[0], "--load", files[1], "--rooms", "3", "--json")
	if err := json.Unmarshal([]byte(out), &r); code != 0 || err != nil || r.Messages != 4 || r.Delivered != 3 || r.Oracle != 3 {
		t.Errorf("exit code %d, %v: %s%s", code, err, out, errOut)
	}
	code, out, errOut = simulate(t, "--trace", files[0], "--until", "40m")
	if code != 0 || errOut != "" || !strings.Contains(out, "3 nodes, 1 contact in 0:40 h") || !strings.Contains(out, "flooding would send") {
		t.Errorf("exit code %d: %s%s", code, out, errOut)
	}
}

func TestSimRefuses(t *testing.T) {
	bad := filepath.Join(t.TempDir(), "bad.csv")
	if err := os.WriteFile(bad, []byte("08:00,hq,convoy,up\n08:10,hq,convoy,gone\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	good := helpTables(t, simHelp())[0]
	for _, c := range []struct {
		args []string
		code cli.ExitCode
		want string
	}{
		{nil, cli.ExitUsage, "--trace"},
		{[]string{"--trace", "nowhere.csv"}, cli.ExitMissing, "nowhere.csv"},
		{[]string{"--trace", t.TempDir()}, cli.ExitUsage, "is a directory"},
		{[]string{"--trace", bad}, cli.ExitUsage, `bad.csv: line 2: "gone" is neither up nor down`},
		{[]string{"--trace", good, "--load", good}, cli.ExitUsage, "line 1: no column"},
		{[]string{"--trace", good, "--rate", "64"}, cli.ExitUsage, "64kbit or 8kB/s"},
		{[]string{"--trace", good, "--ttl", "5s"}, cli.ExitUsage, "--ttl"},
		{[]string{"--trace", good, "--from", "9"}, cli.ExitUsage, "clock times"},
		{[]string{"--trace", good, "--from", "10:00"}, cli.ExitUsage, "nothing lies between them"},
		{[]string{"--trace", good, "--every", "0"}, cli.ExitUsage, "--every"},
		{[]string{"--trace", good, "--rooms", "1"}, cli.ExitUsage, "--rooms: 2 to 500"},
	} {
		if code, out, errOut := simulate(t, c.args...); code != int(c.code) || out != "" || !strings.Contains(errOut, c.want) {
			t.Errorf("%v: exit code %d, %s%s", c.args, code, out, errOut)
		}
	}
}

func TestSimRadio(t *testing.T) {
	code, out, errOut := simulate(t, strings.Fields("radio --nodes 4 --hops 2 --preset ShortFast --region us --loss 5 --texts 10 --hours 1 --json")...)
	var r squad.Report
	if err := json.Unmarshal([]byte(out), &r); code != 0 || err != nil || r.Outrider.Delivered != 30 || r.Flooding.Expected != 30 {
		t.Errorf("exit code %d, %v: %s%s", code, err, out, errOut)
	}
	if code, out, errOut = simulate(t, "radio", "--hours", "1", "--texts", "5"); code != 0 || !strings.Contains(out, "Meshtastic flooding") {
		t.Errorf("exit code %d: %s%s", code, out, errOut)
	}
	for flag, want := range map[string]string{
		"--nodes=1": "2 to 40", "--hops=8": "1 to 7", "--loss=NaN": "0 to 90", "--texts=9999": "10,000",
		"--size=201": "1 to 200", "--hours=0": "1 to 48", "--preset=fast": "long-fast", "--region=eu": "eu868",
	} {
		if code, _, errOut = simulate(t, "radio", flag); code != int(cli.ExitUsage) || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit code %d: %s", flag, code, errOut)
		}
	}
}
