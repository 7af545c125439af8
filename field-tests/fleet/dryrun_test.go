package fleet

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/maps/mapstest"
)

func TestDryRunsRemoveNothing(t *testing.T) { story.Run(t, dryRunsRemoveNothing) }

func dryRunsRemoveNothing(t *testing.T, r *scenario.Rig) {
	u := foundOn(t, r, "")
	bravo := u.join("bravo", "")
	u.send(bravo, u.alpha, "first")
	u.reads(u.alpha, "first")
	m, err := u.alpha.API.Send(u.ctx, "bravo", "second")
	u.Must(err)
	_, err = u.alpha.CLI(u.ctx, scenario.UserPassword+"\n", "login", "alice", "--password-file", "-")
	u.Must(err)
	file := filepath.Join(t.TempDir(), "valley.pmtiles")
	u.Must(os.WriteFile(file, mapstest.Vector(), 0o600))
	u.shows("map", "add", file)
	u.shows("room", "create", "Convoy", "bravo")
	u.shows("saved", "put", "room:Convoy", file)
	u.shows("object", "put", "t1", "47.1,11.2", "--to", "bravo", "--label", "Ford")
	for range 2 { // the second round finds everything still there
		for command, want := range map[string]string{
			"destroy --yes": `"eagle"`, "inbox empty bravo --yes": "2 messages", "message delete " + m.ID: "second", "message recall " + m.ID: "second",
			"room delete Convoy": "2 members", "saved remove room:Convoy valley.pmtiles": "valley", "saved keep room:Convoy 1": "valley.pmtiles on",
			"map remove valley.pmtiles": "the map valley", "federation end hawk": "nothing", "admit refuse nobody": "nothing",
			"object delete t1": "Ford", "camera remove gate": "nothing",
		} {
			if out := u.shows(append(strings.Fields(command), "--dry-run")...); !strings.HasPrefix(out, "would remove") || !strings.Contains(out, want) {
				t.Errorf("%s: %s", command, out)
			}
		}
	}
	if _, err := u.alpha.CLI(u.ctx, "", "archive", "prune", t.TempDir(), "--before", "2962-01-01"); err == nil || !strings.Contains(err.Error(), "in the future") {
		t.Error(err)
	}
}

func TestCarryAndBackupReportAMissingDrive(t *testing.T) {
	u := found(t)
	for _, verb := range []string{"carry", "backup"} { // in a private mount namespace, whose /run is empty
		const script = `mount -t tmpfs none /run && mkdir -p /run/media/usb && exec "$@" /run/media/usb`
		out, err := exec.Command("unshare", "-m", "sh", "-c", script, "sh", u.alpha.Bin, "--dir", u.alpha.Dir, verb).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "no drive is mounted") {
			t.Errorf("%s: %v: %s", verb, err, out)
		}
	}
	for _, out := range []string{u.shows("carry", u.Dir), u.shows("backup", u.Dir, "--words")} {
		if !strings.Contains(out, "own disk") || strings.Contains(out, "can be removed") {
			t.Error(out)
		}
	}
}
