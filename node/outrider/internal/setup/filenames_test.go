package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEverySetupFileGetsAnOutcome(t *testing.T) {
	const restore, read = "action = \"restore\"\nbackup = \"notes.txt\"\nbackup_password = \"x\"\n", "not a complete backup"
	for _, c := range []struct{ name, content, report, want string }{
		{"a.toml.txt", restore, "a.txt", read},
		{"A.TOML", restore, "A.txt", read},
		{"a.toml.toml", restore, "a.toml.outcome.txt", read},
		{"a.txt", restore, "a.outcome.txt", read},
		{"a.toml.rtf", `{\rtf1 action}`, "a.txt", "plain text"},
		{"a.toml.docx", "PK\x03\x04\x00\x00\xff", "a.txt", "plain text"},
		{"a.toml", restore + `code = "another"`, noPlanReport, "device code"},
		{"a.toml~", restore, noPlanReport, "no setup file"},
	} {
		drive := t.TempDir()
		folder := filepath.Join(drive, DriveFolder)
		must(t, os.Mkdir(folder, 0o700))
		must(t, os.WriteFile(filepath.Join(folder, "notes.txt"), []byte("For the trucks."), 0o600))
		must(t, os.WriteFile(filepath.Join(folder, c.name), []byte(c.content), 0o600))
		for range 2 { // the first report must not be taken for a setup file
			_, err := Device{t.TempDir()}.FromDrive(t.Context(), drive)
			if got, _ := os.ReadFile(filepath.Join(folder, c.report)); err == nil || !strings.Contains(string(got), c.want) {
				t.Errorf("%s: %v, and %s says %q; want a failure with %q", c.name, err, c.report, got, c.want)
			}
			if got, _ := os.ReadFile(filepath.Join(folder, c.name)); string(got) != c.content {
				t.Errorf("%s holds %q after the failure, want it unchanged", c.name, got)
			}
		}
	}
}
