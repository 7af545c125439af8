package archivecmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/archivers"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/offline/compliance"
)

func archiverCmds(a *cli.App) []*cobra.Command {
	type list = []archivers.Archiver
	edit := func(use, example, short, long string, args int, change func(l list, i int, last string) list) *cobra.Command {
		return &cobra.Command{
			Use: use, Short: short, Long: long + "\n\nARCHIVER is a name or a number from \"outrider archive list\".",
			Example: "  outrider archive " + example, Args: cobra.ExactArgs(args), Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict),
			RunE: func(cmd *cobra.Command, args []string) error {
				return editArchivers(cmd.Context(), a, func(l list) (list, error) {
					for i := range l {
						if l[i].Name == args[0] || strconv.Itoa(i+1) == args[0] {
							return change(l, i, args[len(args)-1]), nil
						}
					}
					return nil, &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "no archiver has that name or number", Next: "outrider archive list"}
				})
			},
		}
	}
	return []*cobra.Command{
		archiverAddCmd(a),
		{
			Use: "list", Short: "List this node's archivers", Example: "  outrider archive list", Args: cobra.NoArgs, Annotations: cli.Exits(),
			Long: "List shows each archiver with its backlog. It counts as running if it has asked\nthe node for copies within the last minute.",
			RunE: func(cmd *cobra.Command, _ []string) error { return listArchivers(cmd.Context(), a) },
		},
		{
			Use: "serve", Short: "Run all archivers that are not paused", Example: "  outrider archive serve --json", Args: cobra.NoArgs, Annotations: cli.Exits(),
			Long: `Serve runs the archivers until it is stopped, follows changes to their list, and
prints their health events. One that fails is tried again after 30 seconds,
unless its password was refused. The service outrider-archive runs this.`,
			RunE: func(cmd *cobra.Command, _ []string) error { return serveArchivers(cmd.Context(), a) },
		},
		edit("pause ARCHIVER", "pause main", "Pause an archiver", "Pause stops an archiver until it is started. Copies wait at the node.", 1,
			func(l list, i int, _ string) list { l[i].Paused = true; return l }),
		edit("start ARCHIVER", "start main", "Resume a paused archiver", "Start lets a paused archiver run again.", 1,
			func(l list, i int, _ string) list { l[i].Paused = false; return l }),
		edit("restart ARCHIVER", "restart 1", "Restart an archiver", "Restart stops an archiver and starts it with its password read anew.", 1,
			func(l list, i int, _ string) list { l[i].Paused, l[i].Starts = false, l[i].Starts+1; return l }),
		edit("rename ARCHIVER NAME", "rename main legal", "Rename an archiver", "Rename changes an archiver's name. Its user and directory stay.", 2,
			func(l list, i int, name string) list { l[i].Name = name; return l }),
		edit("remove ARCHIVER", "remove legal", "Remove an archiver and keep its archive", "Remove takes an archiver off the list. Its directory stays, and copies wait at\nthe node while a policy names its user.", 1,
			func(l list, i int, _ string) list { return slices.Delete(l, i, i+1) }),
	}
}

func archiverAddCmd(a *cli.App) *cobra.Command {
	var e archivers.Archiver
	c := &cobra.Command{
		Use: "add NAME USER", Short: "Add an archiver that runs unattended",
		Long: `Add lists an archiver for the archive user USER, which "outrider archive serve"
then runs. It checks the password and the directory first.

With --tpm the password is stored encrypted by this machine's TPM, through
systemd-creds. Without it, --password-file is read again at each start.`,
		Example: "  outrider archive add main keeper --out /srv/archive --tpm auto", Args: cobra.ExactArgs(2),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) error {
			e.Name = args[0]
			return addArchiver(cmd.Context(), a, e, args[1])
		},
	}
	c.Flags().StringVar(&e.Dir, "out", "", "the archive directory (required)")
	c.Flags().StringVar(&e.TPM, "tpm", "", "the TPM that protects the password: auto, or a device such as /dev/tpmrm0")
	c.Flags().UintVar(&e.KeepDays, "keep-days", 0, "remove records older than this many days unless on legal hold (default: keep all)")
	cli.PasswordFlag(c, &e.PasswordFile, "password-file", "the archive user's password")
	return c
}

func addArchiver(ctx context.Context, a *cli.App, e archivers.Archiver, user string) error {
	switch {
	case e.Dir == "":
		return cli.UsageError("--out must name the archive directory")
	case e.KeepDays > maxKeepDays:
		return cli.UsageError("--keep-days is at most %d; without it nothing is removed", maxKeepDays)
	case e.TPM == "" && !filepath.IsAbs(e.PasswordFile):
		return cli.UsageError("an unattended archiver needs --tpm, or --password-file with an absolute path")
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	if e.Dir, err = filepath.Abs(e.Dir); err != nil {
		return err
	}
	r := &archiver{a: a, c: c, name: user}
	if r.password, err = a.Password(ctx, e.PasswordFile, "Password for "+user); err != nil {
		return err
	}
	if e.TPM != "" {
		e.PasswordFile = ""
		if e.Credential, err = archivers.Encrypt(ctx, e.TPM, r.password); err != nil {
			return &cli.Failure{Exit: cli.ExitSetup, Code: "no_tpm", Message: err.Error(), Hint: "`systemd-creds has-tpm2` says what is missing"}
		}
	}
	return editArchivers(ctx, a, func(list []archivers.Archiver) (_ []archivers.Archiver, err error) {
		if e.TPM == "" { // again, now as the account that will run it
			if _, err := a.Password(ctx, e.PasswordFile, ""); err != nil {
				return nil, err
			}
		}
		if r.j, err = compliance.Open(compliance.Options{Dir: e.Dir}); err != nil {
			return nil, archiveError(err)
		}
		defer r.j.Close()
		defer r.logout(ctx)
		if err := r.begin(ctx, false); err != nil {
			return nil, err
		}
		var session wire.Session
		_, err = c.Call(ctx, http.MethodGet, "/v1/session", nil, &session)
		e.User, e.UserName = session.UserID, session.Name
		return append(list, e), err
	})
}

// editArchivers changes the list as the node's account, and shows the result.
func editArchivers(ctx context.Context, a *cli.App, change func([]archivers.Archiver) ([]archivers.Archiver, error)) error {
	dir, err := a.Dir()
	if err == nil {
		err = datadir.AsOwner(dir)
	}
	if err == nil {
		err = archivers.Edit(dir, change)
	}
	if conflict, ok := errors.AsType[archivers.Conflict](err); ok {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "conflict", Message: conflict.Error(), Next: "outrider archive list"}
	} else if err != nil {
		return err
	}
	return listArchivers(ctx, a)
}

func listArchivers(ctx context.Context, a *cli.App) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	list, err := archivers.Load(dir)
	if err != nil {
		return err
	}
	var health wire.Health
	_, _ = cli.NewClient(dir).Call(ctx, http.MethodGet, "/v1/health", nil, &health) // without a node none runs
	out := []map[string]any{}
	rows := [][]string{}
	stopped := false
	for i, e := range list {
		var h wire.HealthArchive
		if at := slices.IndexFunc(health.Archives, func(h wire.HealthArchive) bool { return h.Reader == e.UserName }); at >= 0 {
			h = health.Archives[at]
		}
		state := "running"
		if e.Paused {
			state = "paused"
		} else if h.Folder != e.Dir || time.Since(h.Seen) > 2*archiveBackoff {
			state, stopped = "stopped", true
		}
		out = append(out, map[string]any{"number": i + 1, "name": e.Name, "user": e.UserName, "state": state, "waiting": h.Waiting, "dir": e.Dir, "tpm": e.TPM != ""})
		rows = append(rows, []string{strconv.Itoa(i + 1), e.Name, cli.Clean(e.UserName), state, strconv.Itoa(h.Waiting), cli.Clean(e.Dir)})
	}
	if a.JSON {
		return a.Emit(map[string]any{"archivers": out})
	}
	if len(rows) == 0 {
		return a.Text("no archivers\n")
	}
	a.Table([]string{"NO", "NAME", "USER", "STATE", "WAITING", "DIRECTORY"}, rows)
	if stopped {
		a.Printf("archivers run while `outrider archive serve` or the service outrider-archive does\n")
	}
	return a.WriteErr
}

func serveArchivers(ctx context.Context, a *cli.App) error {
	defer datadir.KeepFromSwap(slog.New(slog.NewTextHandler(a.Err, nil)))()
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if list, err := archivers.Load(dir); err == nil && len(list) == 0 {
		if a.JSON {
			_ = a.Emit(archivers.Event{Event: "idle"})
		} else {
			a.Printf("waiting for an archiver; add one with outrider archive add\n")
		}
	}
	quiet := *a
	quiet.Out = io.Discard
	var printing sync.Mutex
	return archivers.Serve(ctx, dir, func(ctx context.Context, e archivers.Archiver) (retry bool, err error) {
		own, o := quiet, archiveRun{name: e.User, passwordFile: e.PasswordFile, keepDays: e.KeepDays, Options: compliance.Options{Dir: e.Dir}}
		if e.TPM != "" {
			if o.password, err = archivers.Decrypt(ctx, e.TPM, e.Credential); err != nil {
				return true, err
			}
		}
		err = runArchiver(ctx, &own, o)
		f, ok := errors.AsType[*cli.Failure](err)
		return !ok || f.Code != "bad_password", err // more tries could lock the user out
	}, func(e archivers.Event) {
		printing.Lock()
		defer printing.Unlock()
		if a.JSON {
			_ = a.Emit(e) // archiving goes on without a reader of events
		} else {
			a.Printf("%s %s %s\n", e.Archiver, e.Event, cli.Clean(e.Error))
		}
	})
}
