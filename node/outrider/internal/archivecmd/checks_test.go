package archivecmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
)

func TestEveryCommandReportsWhatItMeets(t *testing.T) {
	dir := t.TempDir()
	j, err := compliance.Open(compliance.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	text := compliance.Record{MsgType: compliance.TypeText, MessageID: "a", Sender: "alice", Receiver: "bravo", VGroupID: "g", Message: "fuel at ten", Outrider: &compliance.Extensions{}}
	text.SetTime(time.Unix(1e9, 0))
	file := text
	file.MsgType, file.MessageID, file.Message = compliance.TypeFile, "b", ""
	file.File = &compliance.File{Filename: "plan", LocalFilename: "deleted"}
	file.Outrider = &compliance.Extensions{SHA256: strings.Repeat("0", 64)}
	if err := errors.Join(j.Append(&text, &file), j.Close()); err != nil {
		t.Fatal(err)
	}
	run := func(command func(*cli.App) *cobra.Command, args string, wantExit cli.ExitCode, want string) {
		t.Helper()
		var out strings.Builder
		a := &cli.App{Out: io.Discard, Err: &out, DirFlag: t.TempDir(), Env: func(string) string { return "" }}
		c := command(a)
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetArgs(append([]string{dir}, strings.Fields(args)...))
		exit := a.Report(c.ExecuteContext(t.Context()))
		if exit != int(wantExit) || !strings.Contains(out.String(), want) {
			t.Errorf("%s %s: exit %d with %q, want %d with %q", c.Name(), args, exit, &out, wantExit, want)
		}
	}
	for _, command := range []func(*cli.App) *cobra.Command{archiveSearchCmd, archiveExportCmd, archiveLogCmd} {
		run(command, "--user bravo --conversation bravo+alice --find absent", 0, "")
		run(command, "--user alice --user brvo", cli.ExitMissing, "no user in the archive is called brvo")
		run(command, "--conversation alice+brvo", cli.ExitMissing, "no conversation")
	}

	const missing = "the attachment of record 2 is not in the archive"
	run(archiveSearchCmd, "", 0, missing)
	run(archiveShowCmd, "2", 0, missing)
	run(archiveExportCmd, "", 0, missing)
	run(archiveLacksCmd, "", cli.ExitFault, "1 thing is known to be missing")
	for _, format := range []string{"html", "eml"} {
		run(archiveExportCmd, fmt.Sprintf("--format %s --to %s/x", format, t.TempDir()), cli.ExitFault, missing)
		run(archiveExportCmd, fmt.Sprintf("--format %s --to %s/x --find fuel", format, t.TempDir()), 0, "")
	}

	journal := filepath.Join(dir, "receivedMessages.log")
	whole, err := os.ReadFile(journal)
	if err := errors.Join(err, os.WriteFile(journal, bytes.Replace(whole, []byte("at ten"), []byte("at two"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	const changed = "record 1 is not the one that was written"
	run(archiveSearchCmd, "--find fuel --limit 1", cli.ExitFault, changed)
	run(archiveShowCmd, "1", cli.ExitFault, changed)
	run(archiveLacksCmd, "", cli.ExitFault, changed)
	run(archiveExportCmd, "", cli.ExitFault, changed)
}
