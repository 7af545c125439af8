package mutants

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A pastFault gives a condition another value, and names the violation by which the model test
// must find that, in its script of that name and in a random one.
type pastFault struct {
	name, file, condition, value, violation string
}

// pastFaults bring back faults of earlier releases.
var pastFaults = []pastFault{
	// Release 2.
	{"new key", "node/chat/internal/standing/judge.go", "j.Bundle == (bundle.ID{})", "true", "late:"},
	{"archive", "node/chat/epochs/epochs.go", "st == standing.None", "st == standing.None || ep.arch.Archives()", "unarchived:"},
	{"empty room", "node/chat/rooms/rooms.go", "o.timely && f.Revoked[o.Issuer]", "false", "(expelled|undone):"},
	{"restore", "node/chat/rooms/restored.go", "rs.board.Back.Folder != 0", "false", "disclosed:"},
	{"cut off", "node/chat/rooms/admitting.go", "witnessed(rs, m)", "false", "diverged:"},
	{"fast clock", "offline/roster/clock.go", "c.outvoted(wall)", "true", "(late|locked out):"},

	// Release 3, in which something between two sites was believed.
	{"distant archive", "node/internal/admin/archivefeed/sender.go", "s.listDue(now, sn.ledger.backlog(s), p)", "false", "unarchived:"},
	{"archive in the middle", "node/chat/delivery/files.go", "agent.Carries(root)", "false", "late:"},
	{"core rolled back", "node/uplink/verify.go", "!st.Up", "true", "late:"},
	{"core emptied", "offline/coresync/service.go", "!errors.Is(err, errStreamReplaced)", "true", "late:"},
	{"core damages a waiting file", "offline/coresync/servicefiles.go", "err == nil && q.Again", "false", "(late|unarchived):"},
	{"gateways parted", "node/internal/transport/gateway/liveness.go", "len(hops) == 0", "true", "late:"},
	{"full disk", "mesh/internal/files/space.go", "!st.refused && !quotaUsed", "true", "(overclaimed|unexplained):"},
	{"deaf to multicast", "mesh/internal/broadcast/confirm.go", "e.redundant.Missing || len(e.redundant.To) > 0", "false", "late:"},

	// Release 4, in which keys, receipts and requests were each sent once.
	{"unit without archive", "node/chat/epochs/archiveabsent.go", "!keeps || cfg.ArchiveKeys == nil", "true", "late:"},
	{"archive restored", "node/internal/admin/archivefeed/copies.go", "c.page.requested.Unopened.has(i)", "false", "unarchived:"},
	{"late prekey", "node/chat/internal/repair/note.go", "s == NoKey", "false", "late:"},
	{"restore unheard", "node/chat/delivery/repairrecheck.go", "restore == 0", "true", "late:"},
	{"failing card", "node/chat/delivery/repairrecheck.go", "restore <= rec.Restore", "rec.Restore > 0", "late:"},
	{"receipt expired", "node/chat/delivery/repairresend.go", "has || f.recheck", "f.recheck", "unconfirmed:"},
	{"unseen, node lost", "node/chat/history/person.go", "d.Fetched || d.Read", "d.Got", "late:"},
	{"unseen, reset", "node/chat/delivery/entitled.go", "ob.Cfg.Policies.Policy(ob.User).Hardened", "false", "disclosed:"},
	{"restored beside a new key", "node/chat/delivery/entitled.go", "c == claimDenied", "false", "disclosed:"},
}

// scriptOnly are the faults that only their script finds, because its deadline is tighter than those of random scripts.
var scriptOnly = map[string]bool{"gateways parted": true}

// One build has all faults, and the environment switches one on.
const faultSwitch = `package %s

import "os"

func mutant(name string, faulty, sound bool) bool {
	if os.Getenv("MUTANT") == name {
		return faulty
	}
	return sound
}
`

// TestTheModelFindsPastFaults builds the model test with the faults, and requires it to find each.
func TestTheModelFindsPastFaults(t *testing.T) {
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	tmp, replace := t.TempDir(), map[string]string{}
	write := func(name, text string) string {
		file := filepath.Join(tmp, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	for _, f := range pastFaults {
		original := filepath.Join(root, f.file)
		source, err := os.ReadFile(cmp.Or(replace[original], original)) // a file can have several faults
		if n := strings.Count(string(source), f.condition); err != nil || n != 1 {
			t.Fatalf("%s has %q %d times (%v): mend the table", f.file, f.condition, n, err)
		}
		dir := filepath.Dir(f.file)
		replace[original] = write(f.file, strings.Replace(string(source), f.condition, fmt.Sprintf("mutant(%q, %s, %s)", f.name, f.value, f.condition), 1))
		replace[filepath.Join(root, dir, "mutant.go")] = write(dir+".go", fmt.Sprintf(faultSwitch, filepath.Base(dir)))
	}
	if os.Getenv("MUTANTS") != "all" {
		return
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	model := filepath.Join(tmp, "model")
	build := exec.CommandContext(t.Context(), "sh", ".ci/test", "-overlay", write("overlay.json", string(overlay)), "-c", "-o", model, "./field-tests/week")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, f := range pastFaults {
		want := regexp.MustCompile("VIOLATION: " + f.violation + ".*")
		t.Run("script/"+f.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), model, "-test.run=^TestModel$/^"+f.name+"$")
			cmd.Env = append(os.Environ(), "MUTANT="+f.name)
			out, _ := cmd.CombinedOutput()
			if t.Logf("%s", want.Find(out)); !want.Match(out) {
				t.Errorf("the script does not find it:\n%s", out)
			}
		})
		if scriptOnly[f.name] {
			continue
		}
		t.Run("seeds/"+f.name, func(t *testing.T) {
			t.Parallel()
			play := func(mutant string, first any, seeds int) (string, error) {
				cmd := exec.CommandContext(t.Context(), model, "-test.run=^TestModel$")
				cmd.Env = append(os.Environ(), "MUTANT="+mutant, fmt.Sprint("MODEL_FIRST=", first), fmt.Sprint("MODEL_SEEDS=", seeds))
				out, err := cmd.CombinedOutput()
				return string(out), err
			}
			const batch = 10
			for first := 1; first <= 2000; first += batch {
				out, _ := play(f.name, first, batch)
				for _, failure := range strings.Split(out, "--- FAIL: TestModel/seed=")[1:] {
					if seed, _, _ := strings.Cut(failure, " "); want.MatchString(failure) {
						t.Logf("seed %s: %s", seed, want.FindString(failure))
						if out, err := play("", seed, 1); err != nil {
							t.Errorf("that seed fails without the fault too:\n%s", out)
						}
						return
					}
				}
			}
			t.Error("no seed finds it")
		})
	}
}
