package chatcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/envelope/content"
	"outrider/node/api/wire"
	"outrider/node/folder"
	"outrider/node/outrider/internal/cli"
)

// SavedCmd returns "outrider saved", which manages the files and texts that a conversation
// keeps after their messages expire. The API calls this collection the drawer.
func SavedCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use: "saved", Aliases: []string{"drawer"}, Short: "Manage a conversation's saved files",
		Long: `Each conversation can save files and texts in folders. They outlive their
messages, and members who join later receive them. In a room only moderators can
change them. WITH is a user, group:TITLE or room:TITLE. ENTRY is a path such as
maps/north.pdf.`,
		Example: "  outrider saved put group:Convoy north.pdf --folder maps\n  outrider saved list group:Convoy",
	}
	c.AddCommand(savedListCmd(a), savedSearchCmd(a), savedSaveCmd(a), savedPutCmd(a), savedGetCmd(a), savedFolderCmd(a), savedMoveCmd(a), a.WithDryRun(drySavedRemove, savedRemoveCmd(a)), a.WithDryRun(drySavedKeep, savedKeepCmd(a)))
	return c
}

// savedSubcommand returns a subcommand of "outrider saved".
func savedSubcommand(use, short, long, example string, args cobra.PositionalArgs, run func(context.Context, []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long, Example: "  outrider saved " + example, Args: args,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE:        func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), args) },
	}
}

func entryPath(e wire.Entry) string { return path.Join(e.Folder, e.Name) }

func entryRow(e wire.Entry) []string {
	size := cli.BytesText(int64(len(e.Text)))
	if f := e.File; f != nil {
		size = cli.BytesText(int64(f.Size))
		if !f.Complete {
			size += fmt.Sprintf(", %d %% received", f.Have*100/max(1, f.Total))
		}
	}
	return []string{entryPath(e), size, e.ByName, cli.When(e.Saved.Time)}
}

func savedListCmd(a *cli.App) *cobra.Command {
	return savedSubcommand("list WITH", "List saved files", "List shows a conversation's saved files and folders, and how long they are kept.",
		"list group:Convoy", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
			var d wire.Drawer
			return a.Do(ctx, http.MethodGet, "/v1/drawer?"+recipientQuery(args[0]).Encode(), nil, &d, func() {
				var rows [][]string
				for _, f := range d.Folders {
					rows = append(rows, []string{f + "/", "", "", ""})
				}
				for _, e := range d.Entries {
					rows = append(rows, entryRow(e))
				}
				slices.SortFunc(rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
				a.TableOr("no saved files", []string{"ENTRY", "SIZE", "BY", "SAVED"}, rows)
				if d.PolicyDays > 0 && (d.KeepDays == 0 || d.PolicyDays < d.KeepDays) {
					a.Printf("By your policy an entry stays here for %d days.\n", d.PolicyDays)
				} else if d.KeepDays > 0 {
					a.Printf("An entry stays for %d days.\n", d.KeepDays)
				}
			})
		})
}

func savedSearchCmd(a *cli.App) *cobra.Command {
	return savedSubcommand("search WORD...", "Find saved files in all conversations", "Search lists the entries whose path contains all the words, ignoring case and accents.",
		"search north pdf", cobra.MinimumNArgs(1), func(ctx context.Context, args []string) error {
			var found wire.Entries
			return a.Do(ctx, http.MethodGet, "/v1/drawer/search?"+url.Values{"q": {strings.Join(args, " ")}}.Encode(), nil, &found, func() {
				var rows [][]string
				for _, e := range found.Entries {
					rows = append(rows, append(entryRow(e), e.With))
				}
				a.TableOr("no matching entries", []string{"ENTRY", "SIZE", "BY", "SAVED", "WITH"}, rows)
			})
		})
}

func showSaved(a *cli.App, e *wire.Entry) func() {
	return func() { a.Printf("%s is saved\n", cli.Clean(entryPath(*e))) }
}

// placeFlags adds to c the flags that choose an entry's folder and name.
func placeFlags(c *cobra.Command, to *wire.DrawerChange) *cobra.Command {
	c.Flags().StringVar(&to.Folder, "folder", "", "put it into this folder, which need not exist")
	c.Flags().StringVar(&to.Name, "name", "", "give it this name")
	return c
}

func savedSaveCmd(a *cli.App) *cobra.Command {
	var to wire.DrawerChange
	return placeFlags(savedSubcommand("save MESSAGE", "Save a message's text or file", `Save adds a message's text or file to its conversation's saved files. Members
who have the file do not download it again. Burn-after-reading messages cannot
be saved.`,
		"save k3v7x2ma5qhd6yw2nfzj4tbe4u --folder maps", cobra.ExactArgs(1), func(ctx context.Context, args []string) (err error) {
			if to.Message, err = messageID(ctx, a, args[0]); err != nil {
				return err
			}
			var e wire.Entry
			return a.Do(ctx, http.MethodPost, "/v1/drawer/save", to, &e, showSaved(a, &e))
		}), &to)
}

func savedPutCmd(a *cli.App) *cobra.Command {
	var to wire.DrawerChange
	return placeFlags(savedSubcommand("put WITH FILE", "Add a file from disk", `Put adds a file to the saved files without posting a message. It never
overwrites: a second north.pdf appears as north (2).pdf.`,
		"put group:Convoy north.pdf --folder maps", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			f, size, err := cli.OpenPlainFile(args[1])
			if err != nil {
				return err
			}
			defer f.Close()
			c, err := a.Client()
			if err != nil {
				return err
			}
			archiveNotice(ctx, a, c)
			name := cmp.Or(to.Name, filepath.Base(args[1]))
			head := make([]byte, 512)
			q := recipientQuery(args[0])
			n, _ := f.ReadAt(head, 0) // the file may be shorter than head
			q.Set("name", name)
			q.Set("folder", to.Folder)
			raw, err := upload(ctx, c, "/v1/drawer/files?"+q.Encode(), mediaTypeOf(name, head[:n]), cli.WatchFile(f, size).Body(f, size), size)
			var e wire.Entry
			if err == nil {
				err = cli.DecodeRaw(raw, &e)
			}
			if err != nil {
				return err
			}
			return a.Answer(raw, showSaved(a, &e))
		}), &to)
}

// A savedTarget is the saved entry that a path or ID names. If ID is empty, it is the folder
// named by Folder.
type savedTarget struct {
	wire.Entry
	folders []string // all folders of the conversation
}

// findSaved looks up an entry or folder, given by its path or ID, among a conversation's saved files.
func findSaved(ctx context.Context, a *cli.App, conversation, pathOrID string) (savedTarget, error) {
	c, err := a.Client()
	var d wire.Drawer
	if err == nil {
		_, err = c.Call(ctx, http.MethodGet, "/v1/drawer?"+recipientQuery(conversation).Encode(), nil, &d)
	}
	pathOrID = strings.Trim(pathOrID, "/")
	if i := slices.IndexFunc(d.Entries, func(e wire.Entry) bool { return entryPath(e) == pathOrID || e.ID == pathOrID }); i >= 0 {
		return savedTarget{d.Entries[i], d.Folders}, nil
	}
	if err == nil && !slices.Contains(d.Folders, pathOrID) {
		err = &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "there is no saved file " + cli.Clean(pathOrID), Next: "outrider saved list " + conversation}
	}
	return savedTarget{wire.Entry{In: d.In, Folder: pathOrID}, d.Folders}, err
}

func savedGetCmd(a *cli.App) *cobra.Command {
	var output string
	var force bool
	c := savedSubcommand("get WITH ENTRY", "Write an entry to disk", `Get writes an entry to the current folder, or to --output: a file, a folder, or - for
standard output. An existing file is kept unless --force is given.`,
		"get group:Convoy maps/north.pdf", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			e, err := findSaved(ctx, a, args[0], args[1])
			if err != nil {
				return err
			}
			if e.ID == "" {
				return cli.UsageError("%s is a folder: name an entry of it", cli.Clean(e.Folder))
			}
			packed := e.File != nil && isFolder(e.File)
			if packed {
				e.Name = folder.Name(e.Name)
			}
			if st, err := os.Stat(output); output == "" || output != "-" && err == nil && st.IsDir() {
				output = filepath.Join(output, content.SafeName(e.Name))
			}
			return fetchSaved(ctx, a, "/v1/drawer/files/"+e.ID+"?"+recipientQuery(args[0]).Encode(), output, packed, force)
		})
	c.Flags().StringVarP(&output, "output", "o", "", "write here instead, a file or a folder; - is standard output")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file")
	return c
}

// fetchSaved downloads the entry at apiPath to output, which is a local path or "-" for
// standard output. The flag packed says that the entry is a whole folder packed into one file.
func fetchSaved(ctx context.Context, a *cli.App, apiPath, output string, packed, force bool) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	resp, err := c.Request(ctx, http.MethodGet, apiPath, "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if output == "-" {
		if _, err := io.Copy(a.Out, resp.Body); err != nil {
			return c.TransportError(ctx, err)
		}
		return nil
	}
	got := written{Path: output}
	if packed {
		err = writeFolder(&got, resp.Body, force)
	} else {
		got.Bytes, err = cli.WriteWhole(output, resp, force)
	}
	if err != nil {
		return err
	}
	if a.JSON {
		return a.Emit(got)
	}
	showWritten(a, got)
	return nil
}

// changeSaved posts a change of a conversation's saved files to the given route below
// /v1/drawer/. On success it prints successText.
func changeSaved(ctx context.Context, a *cli.App, route, conversation string, c wire.DrawerChange, successText string) error {
	c.To, c.In = cli.Recipient(conversation)
	return a.Do(ctx, http.MethodPost, "/v1/drawer/"+route, c, nil, func() { a.Printf("%s\n", cli.Clean(successText)) })
}

func savedFolderCmd(a *cli.App) *cobra.Command {
	return savedSubcommand("folder WITH PATH", "Create a folder", "Folder creates an empty folder. Folders with the same path are merged.",
		"folder group:Convoy maps/north", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			return changeSaved(ctx, a, "folder", args[0], wire.DrawerChange{Folder: args[1]}, args[1]+" is a folder")
		})
}

func savedMoveCmd(a *cli.App) *cobra.Command {
	return savedSubcommand("move WITH ENTRY PATH", "Move or rename an entry or a folder", `Move changes the path of an entry or folder. If PATH is a folder or ends with a
slash, the entry moves into it. No file is transferred again.`,
		"move group:Convoy north.pdf maps/", cobra.ExactArgs(3), func(ctx context.Context, args []string) error {
			e, err := findSaved(ctx, a, args[0], args[1])
			if err != nil {
				return err
			}
			to := strings.Trim(args[2], "/")
			if to == "" || strings.HasSuffix(args[2], "/") || slices.Contains(e.folders, to) {
				to = strings.TrimPrefix(to+"/"+path.Base(entryPath(e.Entry)), "/")
			}
			if e.ID == "" {
				return changeSaved(ctx, a, "folder", args[0], wire.DrawerChange{Was: e.Folder, Folder: to}, to+" is a folder")
			}
			c := wire.DrawerChange{ID: e.ID}
			c.To, c.In = cli.Recipient(args[0])
			c.Folder, c.Name = path.Split(to)
			var moved wire.Entry
			return a.Do(ctx, http.MethodPost, "/v1/drawer/move", c, &moved, showSaved(a, &moved))
		})
}

func savedRemoveCmd(a *cli.App) *cobra.Command {
	return savedSubcommand("remove WITH ENTRY", "Remove an entry or an empty folder", "Remove erases an entry for everybody, or removes a folder without entries.",
		"remove group:Convoy maps/north.pdf", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			e, err := findSaved(ctx, a, args[0], args[1])
			if err != nil {
				return err
			}
			if e.ID == "" {
				return changeSaved(ctx, a, "folder", args[0], wire.DrawerChange{Was: e.Folder}, e.Folder+" is removed")
			}
			return changeSaved(ctx, a, "remove", args[0], wire.DrawerChange{ID: e.ID}, entryPath(e.Entry)+" is removed")
		})
}

func savedKeepCmd(a *cli.App) *cobra.Command {
	return savedSubcommand("keep WITH DAYS", "Set how long saved files are kept", `Keep erases every entry, including existing ones, this many days after it was
saved. With 0, entries stay until they are removed. A policy may set a lower
limit.`,
		"keep group:Convoy 90", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			days, err := strconv.Atoi(strings.TrimSuffix(args[1], "d"))
			if err != nil {
				return cli.UsageError("DAYS is a number, such as 90")
			}
			done := fmt.Sprintf("an entry stays for %d days", days)
			if days == 0 {
				done = "an entry stays until it is removed"
			}
			return changeSaved(ctx, a, "keep", args[0], wire.DrawerChange{Days: &days}, done)
		})
}

// drySavedRemove describes, for --dry-run, what "saved remove" would remove.
func drySavedRemove(ctx context.Context, a *cli.App, args []string) ([]string, error) {
	e, err := findSaved(ctx, a, args[0], args[1])
	return []string{entryPath(e.Entry) + ", for everybody"}, err
}

// drySavedKeep lists, for --dry-run, when each entry would be erased.
func drySavedKeep(ctx context.Context, a *cli.App, args []string) (items []string, err error) {
	days, err := strconv.ParseUint(strings.TrimSuffix(args[1], "d"), 10, 16)
	if err != nil {
		return nil, cli.UsageError("DAYS is a number, such as 90")
	}
	d, err := cli.LookUp[wire.Drawer](ctx, a, "/v1/drawer?"+recipientQuery(args[0]).Encode())
	for _, e := range d.Entries {
		switch end := e.Saved.AddDate(0, 0, int(days)); {
		case days == 0:
		case end.Before(a.NodeNow()):
			items = append(items, entryPath(e)+" at once")
		default:
			items = append(items, entryPath(e)+" on "+end.Format(time.DateOnly))
		}
	}
	return items, err
}
