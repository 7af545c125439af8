package main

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

	"github.com/spf13/cobra"

	"outrider/mesh/envelope/content"
	"outrider/node/api/wire"
	"outrider/node/folder"
)

func drawerCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "saved", Aliases: []string{"drawer"}, Short: "Manage a conversation's saved files",
		Long: `Each conversation can save files and texts in folders. They outlive their
messages, and members who join later receive them. In a room only moderators can
change them. WITH is a user, group:TITLE or room:TITLE. ENTRY is a path such as
maps/north.pdf.`,
		Example: "  outrider saved put group:Convoy north.pdf --folder maps\n  outrider saved list group:Convoy",
	}
	c.AddCommand(savedListCmd(a), savedSearchCmd(a), savedSaveCmd(a), savedPutCmd(a), savedGetCmd(a), savedFolderCmd(a), savedMoveCmd(a), a.withDryRun(drySavedRemove, savedRemoveCmd(a)), a.withDryRun(drySavedKeep, savedKeepCmd(a)))
	return c
}

func drawerVerb(use, short, long, example string, args cobra.PositionalArgs, run func(context.Context, []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long, Example: "  outrider saved " + example, Args: args,
		Annotations: exits(exitNotRunning, exitLogin, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE:        func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), args) },
	}
}

func entryPath(e wire.Entry) string { return path.Join(e.Folder, e.Name) }

func entryRow(e wire.Entry) []string {
	size := bytesText(int64(len(e.Text)))
	if f := e.File; f != nil {
		if size = bytesText(int64(f.Size)); !f.Complete {
			size += fmt.Sprintf(", %d %% received", f.Have*100/max(1, f.Total))
		}
	}
	return []string{entryPath(e), size, e.ByName, when(e.Saved.Time)}
}

func savedListCmd(a *app) *cobra.Command {
	return drawerVerb("list WITH", "List saved files", "List shows a conversation's saved files and folders, and how long they are kept.",
		"list group:Convoy", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
			var d wire.Drawer
			return a.do(ctx, http.MethodGet, "/v1/drawer?"+whomQuery(args[0]).Encode(), nil, &d, func() {
				var rows [][]string
				for _, f := range d.Folders {
					rows = append(rows, []string{f + "/", "", "", ""})
				}
				for _, e := range d.Entries {
					rows = append(rows, entryRow(e))
				}
				slices.SortFunc(rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
				a.tableOr("no saved files", []string{"ENTRY", "SIZE", "BY", "SAVED"}, rows)
				if d.PolicyDays > 0 && (d.KeepDays == 0 || d.PolicyDays < d.KeepDays) {
					a.printf("By your policy an entry stays here for %d days.\n", d.PolicyDays)
				} else if d.KeepDays > 0 {
					a.printf("An entry stays for %d days.\n", d.KeepDays)
				}
			})
		})
}

func savedSearchCmd(a *app) *cobra.Command {
	return drawerVerb("search WORD...", "Find saved files in all conversations", "Search lists the entries whose path contains all the words, ignoring case and accents.",
		"search north pdf", cobra.MinimumNArgs(1), func(ctx context.Context, args []string) error {
			var found wire.Entries
			return a.do(ctx, http.MethodGet, "/v1/drawer/search?"+url.Values{"q": {strings.Join(args, " ")}}.Encode(), nil, &found, func() {
				var rows [][]string
				for _, e := range found.Entries {
					rows = append(rows, append(entryRow(e), e.With))
				}
				a.tableOr("no matching entries", []string{"ENTRY", "SIZE", "BY", "SAVED", "WITH"}, rows)
			})
		})
}

func showSaved(a *app, e *wire.Entry) func() {
	return func() { a.printf("%s is saved\n", clean(entryPath(*e))) }
}

func placeFlags(c *cobra.Command, to *wire.DrawerChange) *cobra.Command {
	c.Flags().StringVar(&to.Folder, "folder", "", "put it into this folder, which need not exist")
	c.Flags().StringVar(&to.Name, "name", "", "give it this name")
	return c
}

func savedSaveCmd(a *app) *cobra.Command {
	var to wire.DrawerChange
	return placeFlags(drawerVerb("save MESSAGE", "Save a message's text or file", `Save adds a message's text or file to its conversation's saved files. Members
who have the file do not download it again. Burn-after-reading messages cannot
be saved.`,
		"save k3v7x2ma5qhd6yw2nfzj4tbe4u --folder maps", cobra.ExactArgs(1), func(ctx context.Context, args []string) (err error) {
			if to.Message, err = messageID(ctx, a, args[0]); err != nil {
				return err
			}
			var e wire.Entry
			return a.do(ctx, http.MethodPost, "/v1/drawer/save", to, &e, showSaved(a, &e))
		}), &to)
}

func savedPutCmd(a *app) *cobra.Command {
	var to wire.DrawerChange
	return placeFlags(drawerVerb("put WITH FILE", "Add a file from disk", `Put adds a file to the saved files without posting a message. It never
overwrites: a second north.pdf appears as north (2).pdf.`,
		"put group:Convoy north.pdf --folder maps", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			f, size, err := openPlainFile(args[1])
			if err != nil {
				return err
			}
			defer f.Close()
			c, err := a.client()
			if err != nil {
				return err
			}
			archiveNotice(ctx, a, c)
			name, head, q := cmp.Or(to.Name, filepath.Base(args[1])), make([]byte, 512), whomQuery(args[0])
			n, _ := f.ReadAt(head, 0) // a short file
			q.Set("name", name)
			q.Set("folder", to.Folder)
			raw, err := upload(ctx, c, "/v1/drawer/files?"+q.Encode(), mediaTypeOf(name, head[:n]), watchFile(f, size).body(f, size), size)
			var e wire.Entry
			if err == nil {
				err = decodeRaw(raw, &e)
			}
			if err != nil {
				return err
			}
			return a.answer(raw, showSaved(a, &e))
		}), &to)
}

// openPlainFile opens what is no folder, pipe or device.
func openPlainFile(name string) (*os.File, int64, error) {
	st, err := os.Stat(name)
	if err == nil && !st.Mode().IsRegular() {
		return nil, 0, &failure{exit: exitUsage, code: "not_a_file", message: name + " is not a file"}
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, &failure{exit: exitMissing, code: "no_file", message: err.Error()}
	}
	return f, st.Size(), nil
}

// A drawerSpot is what a path or an id names in a drawer: an entry, or with no ID a folder.
type drawerSpot struct {
	wire.Entry
	folders []string
}

func findSaved(ctx context.Context, a *app, with, what string) (drawerSpot, error) {
	c, err := a.client()
	var d wire.Drawer
	if err == nil {
		_, err = c.call(ctx, http.MethodGet, "/v1/drawer?"+whomQuery(with).Encode(), nil, &d)
	}
	what = strings.Trim(what, "/")
	if i := slices.IndexFunc(d.Entries, func(e wire.Entry) bool { return entryPath(e) == what || e.ID == what }); i >= 0 {
		return drawerSpot{d.Entries[i], d.Folders}, nil
	}
	if err == nil && !slices.Contains(d.Folders, what) {
		err = &failure{exit: exitMissing, code: "not_found", message: "there is no saved file " + clean(what), next: "outrider saved list " + with}
	}
	return drawerSpot{wire.Entry{In: d.In, Folder: what}, d.Folders}, err
}

func savedGetCmd(a *app) *cobra.Command {
	var output string
	var force bool
	c := drawerVerb("get WITH ENTRY", "Write an entry to disk", `Get writes an entry to the current folder, or to --output: a file, a folder, or - for
standard output. An existing file is kept unless --force is given.`,
		"get group:Convoy maps/north.pdf", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			e, err := findSaved(ctx, a, args[0], args[1])
			if err != nil {
				return err
			}
			if e.ID == "" {
				return usageError("%s is a folder: name an entry of it", clean(e.Folder))
			}
			packed := e.File != nil && isFolder(e.File)
			if packed {
				e.Name = folder.Name(e.Name)
			}
			if st, err := os.Stat(output); output == "" || output != "-" && err == nil && st.IsDir() {
				output = filepath.Join(output, content.SafeName(e.Name))
			}
			return fetchSaved(ctx, a, "/v1/drawer/files/"+e.ID+"?"+whomQuery(args[0]).Encode(), output, packed, force)
		})
	c.Flags().StringVarP(&output, "output", "o", "", "write here instead, a file or a folder; - is standard output")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file")
	return c
}

func fetchSaved(ctx context.Context, a *app, from, output string, packed, force bool) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	resp, err := c.request(ctx, http.MethodGet, from, "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if output == "-" {
		if _, err := io.Copy(a.out, resp.Body); err != nil {
			return c.transportError(ctx, err)
		}
		return nil
	}
	got := written{Path: output}
	if packed {
		err = writeFolder(&got, resp.Body, force)
	} else {
		got.Bytes, err = writeWhole(output, resp, force)
	}
	if err != nil {
		return err
	}
	if a.json {
		return a.emit(got)
	}
	showWritten(a, got)
	return nil
}

// changeSaved makes a call that has no answer.
func changeSaved(ctx context.Context, a *app, call, with string, c wire.DrawerChange, done string) error {
	c.To, c.In = whom(with)
	return a.do(ctx, http.MethodPost, "/v1/drawer/"+call, c, nil, func() { a.printf("%s\n", clean(done)) })
}

func savedFolderCmd(a *app) *cobra.Command {
	return drawerVerb("folder WITH PATH", "Create a folder", "Folder creates an empty folder. Folders with the same path are merged.",
		"folder group:Convoy maps/north", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			return changeSaved(ctx, a, "folder", args[0], wire.DrawerChange{Folder: args[1]}, args[1]+" is a folder")
		})
}

func savedMoveCmd(a *app) *cobra.Command {
	return drawerVerb("move WITH ENTRY PATH", "Move or rename an entry or a folder", `Move changes the path of an entry or folder. If PATH is a folder or ends with a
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
			c.To, c.In = whom(args[0])
			c.Folder, c.Name = path.Split(to)
			var moved wire.Entry
			return a.do(ctx, http.MethodPost, "/v1/drawer/move", c, &moved, showSaved(a, &moved))
		})
}

func savedRemoveCmd(a *app) *cobra.Command {
	return drawerVerb("remove WITH ENTRY", "Remove an entry or an empty folder", "Remove erases an entry for everybody, or removes a folder without entries.",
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

func savedKeepCmd(a *app) *cobra.Command {
	return drawerVerb("keep WITH DAYS", "Set how long saved files are kept", `Keep erases every entry, including existing ones, this many days after it was
saved. With 0, entries stay until they are removed. A policy may set a lower
limit.`,
		"keep group:Convoy 90", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
			days, err := strconv.Atoi(strings.TrimSuffix(args[1], "d"))
			if err != nil {
				return usageError("DAYS is a number, such as 90")
			}
			done := fmt.Sprintf("an entry stays for %d days", days)
			if days == 0 {
				done = "an entry stays until it is removed"
			}
			return changeSaved(ctx, a, "keep", args[0], wire.DrawerChange{Days: &days}, done)
		})
}
