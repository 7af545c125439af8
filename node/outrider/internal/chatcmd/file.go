package chatcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"outrider/node/api/wire"
	"outrider/node/folder"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
)

func FileCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "file",
		Short: "Send and receive files and folders",
		Long: `File sends files and folders, and writes received ones to disk. An interrupted
transfer resumes where it stopped.`,
		Example: "  outrider file send bravo map.pdf\n  outrider file get k3v7x2ma5qhd6yw2nfzj4tbe4u --output map.pdf",
	}
	c.AddCommand(fileSendCmd(a), fileListCmd(a), fileGetCmd(a))
	c.AddCommand(scheduleCmds(a)...)
	c.AddCommand(fileRequestCmd(a))
	return c
}

func fileSendCmd(a *cli.App) *cobra.Command {
	var f sendFlags
	var burn burnFlag
	var ways scheduleFlags
	var name string
	c := &cobra.Command{
		Use:   "send TO PATH",
		Short: "Send a file or a folder to a user",
		Long: `Send passes a file to the node, which encrypts it before storing it. With - for
PATH it sends standard input and needs --name.

A folder is sent as one message, with its names, times and symbolic links. Links
that point outside it, pipes and devices are skipped and listed.

If all recipients have an earlier version that you sent under the same name in
the same conversation, only the changes are sent. A recipient who no longer has
it requests the whole file.`,
		Example:     "  outrider file send bravo map.pdf\n  outrider file send bravo maps/\n  tar c maps | outrider file send bravo - --name maps.tar",
		Args:        cobra.ExactArgs(2),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return sendFile(cmd.Context(), a, args[0], args[1], name, f, burn, ways)
		},
	}
	f.add(c)
	burn.add(c)
	ways.add(c)
	c.Flags().StringVar(&name, "name", "", "the name the recipient sees (default: that of the file)")
	c.Flags().BoolVar(&f.whole, "whole", false, "send the whole file even if the recipients have an earlier version")
	c.Flags().BoolVar(&f.screenshot, "screenshot", false, "mark it as a screenshot, for recipients and the archive")
	return c
}

func sendFile(ctx context.Context, a *cli.App, to, path, name string, f sendFlags, burn burnFlag, ways scheduleFlags) error {
	precedence, ttl, err := f.parse()
	if err != nil {
		return err
	}
	burnS, err := burn.seconds()
	if err != nil {
		return err
	}
	src, err := newSource(a, path, name)
	if err != nil {
		return err
	}
	defer src.close()
	name = src.name
	if path == "-" && name == "-" {
		return cli.UsageError("standard input has no name: give one with --name")
	}
	if !utf8.ValidString(name) {
		return cli.UsageError("the file's name is not UTF-8: give another with --name")
	}
	q := url.Values{"name": {name}}
	if err := ways.into(q); err != nil {
		return err
	}
	if precedence != "" {
		q.Set("precedence", precedence)
	}
	if ttl > 0 {
		q.Set("ttl_s", strconv.FormatInt(ttl, 10))
	}
	if f.screenshot {
		q.Set("screenshot", "1")
	}
	if f.whole {
		q.Set("whole", "1")
	}
	if burnS > 0 {
		q.Set("burn_s", strconv.FormatInt(burnS, 10))
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	archiveNotice(ctx, a, c)
	var raw []byte
	draft := draftTo(to, "", 0)
	send := func() error {
		return c.SendOnce(ctx, f.once, func() error {
			return src.read(f.once, func(kind string, body io.Reader, size int64) (err error) {
				raw, err = upload(ctx, c, "/v1/files?"+withRecipient(q, draft), kind, body, size)
				return err
			})
		})
	}
	byTitle := false
	if path == "-" { // standard input can be read only once
		err = send()
	} else {
		byTitle, err = sendOrTryTitle(&draft, send)
	}
	if err != nil {
		return err
	}
	if src.plan != nil {
		if raw, err = withReport(raw, src.plan.Report); err != nil {
			return err
		}
	}
	var m wire.Message
	if err := cli.DecodeRaw(raw, &m); err != nil {
		return err
	}
	return a.Answer(raw, func() {
		showSentTo(a, m, byTitle)
		if src.plan != nil {
			a.Printf("%s\n", folderText(src.plan.Report))
			showOddEntries(a, src.plan.Report)
		}
		if m.File != nil && m.File.Changes > 0 {
			a.Printf("sending only the changes: %s of %s\n", cli.BytesText(int64(m.File.Changes)), cli.BytesText(int64(m.File.Size)))
		}
		cutText(a, m, f)
		radioNotice(ctx, a, m.ID)
		a.KeyNotes(ctx, c, func(p wire.User) bool { return p.ID == m.To.ID })
	})
}

// upload sends a body and returns the whole answer. The body stays open.
func upload(ctx context.Context, c *cli.Client, path, kind string, body io.Reader, size int64) ([]byte, error) {
	resp, err := c.Request(ctx, http.MethodPost, path, kind, io.NopCloser(body), size)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, cli.AnswerMax))
	if err != nil {
		return nil, c.TransportError(ctx, err)
	}
	return raw, nil
}

// A source is what is sent: a file, standard input, or with plan a folder.
type source struct {
	name  string
	plan  *folder.Plan
	body  io.ReadCloser
	size  int64
	tried bool

	watched cli.WatchedFile
}

func newSource(a *cli.App, path, name string) (*source, error) {
	if st, err := os.Stat(path); path != "-" && err == nil && st.IsDir() {
		return folderSource(path, name)
	}
	body, size, err := openSource(a, path)
	s := &source{name: cmp.Or(name, filepath.Base(path)), body: body, size: size}
	if f, ok := body.(*os.File); ok {
		s.watched = cli.WatchFile(f, size)
	}
	return s, err
}

func (s *source) close() {
	if s.plan != nil {
		s.plan.Close()
	} else {
		s.body.Close()
	}
}

// read gives the source to send, from its beginning. What is left of an earlier try
// may still be reading, and what came from a pipe is gone.
func (s *source) read(once string, send func(kind string, body io.Reader, size int64) error) error {
	if s.plan != nil {
		return sendFolder(s.plan, send)
	}
	again, head := s.tried, make([]byte, 512)
	s.tried = true
	f, ok := s.body.(*os.File)
	if !ok && again {
		return cli.Unsure(once)
	}
	if !ok {
		in := bufio.NewReader(s.body)
		head, _ = in.Peek(len(head))
		return send(mediaTypeOf(s.name, head), in, s.size)
	}
	n, _ := f.ReadAt(head, 0) // a short file
	return send(mediaTypeOf(s.name, head[:n]), s.watched.Body(f, s.size), s.size)
}

// openSource opens what is to be sent; size is -1 when it cannot be known.
func openSource(a *cli.App, path string) (io.ReadCloser, int64, error) {
	if path == "-" {
		return io.NopCloser(a.In), -1, nil
	}
	// Without waiting: a pipe that nobody writes to would be waited for here,
	// and no signal would end it.
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, 0, &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: err.Error()}
	}
	st, err := f.Stat()
	if err == nil && st.IsDir() {
		err = &cli.Failure{Exit: cli.ExitUsage, Code: "is_folder", Message: path + " is a folder", Hint: "a folder is sent by another command", Next: "outrider file send TO " + path}
	}
	if err == nil && !st.Mode().IsRegular() {
		err = &cli.Failure{Exit: cli.ExitUsage, Code: "not_a_file", Message: path + " is a pipe or a device, not a file", Hint: "send its contents through standard input",
			Next: "outrider file send TO - --name NAME < " + path}
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, st.Size(), nil
}

func fileListCmd(a *cli.App) *cobra.Command {
	var limit int
	var before string
	c := &cobra.Command{
		Use:   "list",
		Short: "List sent and received files",
		Long: `List shows the files of all conversations, newest first, with their progress,
size, sender or recipient, and delivery state.`,
		Example:     "  outrider file list\n  outrider file list --limit 200 --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > 200 {
				return cli.UsageError("--limit: 1 to 200 files")
			}
			q := url.Values{"limit": {strconv.Itoa(limit)}}
			if before != "" {
				q.Set("before", before)
			}
			var out wire.Messages
			return a.Do(cmd.Context(), http.MethodGet, "/v1/files?"+q.Encode(), nil, &out, func() { showFiles(a, out.Messages) })
		},
	}
	c.Flags().IntVar(&limit, "limit", 50, "number of files")
	c.Flags().StringVar(&before, "before", "", "only files older than this message")
	return c
}

func showFiles(a *cli.App, ms []wire.Message) {
	rows := [][]string{}
	var held []wire.Message
	for _, m := range ms {
		if m.File == nil {
			continue
		}
		here := "complete"
		if f := m.File; !f.Complete {
			here = strconv.FormatUint(f.Have*100/max(1, f.Total), 10) + " % received"
		}
		state := stateText(m)
		if word, ok := heldStates[m.ReasonCode]; ok {
			state, held = word, append(held, m)
		}
		who := "from " + m.From.Label()
		if m.Outgoing {
			who = "to " + m.To.Label()
		}
		rows = append(rows, []string{shownName(*m.File), cli.BytesText(int64(m.File.Size)), here, state, who, cli.When(m.Sent.Time), m.ID})
	}
	a.TableOr("no files yet", []string{"NAME", "SIZE", "HERE", "STATE", "WITH", "SENT", "MESSAGE"}, rows)
	for _, m := range held {
		a.Printf("\n%s: %s\n  %s\n", cli.Clean(shownName(*m.File)), cli.Clean(m.Reason), cli.Clean(m.Hint))
		if m.ReasonCode == "file_on_request" && !m.Outgoing {
			a.Printf("  %s\n", a.InDir("To request it: outrider file request "+cli.Clean(m.ID)))
		}
	}
}

// heldStates are shown in place of the state of a file that does not move, by reason code.
var heldStates = map[string]string{
	"file_no_space": "waits for space", "file_over_limit": "waits for space", "file_stopped": "stopped",
	"file_damaged": "damaged", "file_lost": "failed", "file_bad": "failed",
	"file_on_request": "on request", "file_requested": "requested",
}

func fileGetCmd(a *cli.App) *cobra.Command {
	var output string
	var force, wait bool
	c := &cobra.Command{
		Use:   "get MESSAGE",
		Short: "Write a received file or folder to disk",
		Long: `Get writes a message's file to the current directory under a sanitised name, or
to --output: a file, a directory, or - for standard output. An existing file is
kept unless --force is given. An incomplete file is an error; with --wait it is
written as it arrives and gets its final name when complete.

A folder is written completely or not at all, and nothing is written outside it.
Names that the file system does not support are changed and listed. With --force
an existing folder is kept as NAME.old1. On standard output a folder is a tar
archive.`,
		Example:     "  outrider file get k3v7x2ma5qhd6yw2nfzj4tbe4u\n  outrider file get k3v7x2ma5qhd6yw2nfzj4tbe4u --output - | tar x",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return getFile(cmd.Context(), a, args[0], output, force, wait)
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "", "write here instead, a file or a folder; - is standard output")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file or folder")
	c.Flags().BoolVar(&wait, "wait", false, "wait until the file is complete")
	return c
}

func getFile(ctx context.Context, a *cli.App, id, output string, force, wait bool) error {
	id, err := messageID(ctx, a, id)
	if err != nil {
		return err
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	var m wire.Message
	if output != "-" {
		if _, err := c.Call(ctx, http.MethodGet, "/v1/messages/"+id, nil, &m); err != nil {
			return err
		}
	}
	sentAs := "" // the sender's name, if it had to be changed
	if st, err := os.Stat(output); output == "" || output != "-" && err == nil && st.IsDir() {
		if m.File == nil {
			return &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: "message " + id + " has no file", Next: "outrider message show " + id}
		}
		name := m.File.Name
		if isFolder(m.File) {
			name = folder.Name(name)
		}
		if cli.SafeName(name) != name {
			sentAs = name
		}
		output = filepath.Join(output, cli.SafeName(name))
	}
	path, query := "/v1/files/"+id, ""
	if wait {
		query = "?wait=1"
		if f := m.File; f != nil && !f.Complete && !a.JSON {
			fmt.Fprintf(a.Err, "%d %% received; waiting for the rest\n", f.Have*100/max(1, f.Total))
		}
	}
	resp, err := c.Request(ctx, http.MethodGet, path+query, "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if output != "-" && m.File != nil {
		if err := datadir.DiskBudget(a, filepath.Dir(filepath.Clean(output))).Ask(int64(m.File.Size)); err != nil {
			return cli.CannotWrite(output, err)
		}
	}
	body := &watchedBody{ReadCloser: resp.Body}
	resp.Body = body
	got := written{Path: output, SentAs: sentAs}
	switch {
	case output == "-":
		if _, err = io.Copy(a.Out, body); err != nil {
			err = c.TransportError(ctx, err)
		}
	case isFolder(m.File):
		err = writeFolder(&got, body, force)
	default:
		got.Bytes, err = cli.WriteWhole(output, resp, force)
	}
	if err != nil && body.cut {
		return cmp.Or(whyCut(ctx, c, path), err)
	}
	if err != nil || output == "-" {
		return err
	}
	if a.JSON {
		return a.Emit(got)
	}
	showWritten(a, got)
	return nil
}

// A watchedBody notes that an answer broke off.
type watchedBody struct {
	io.ReadCloser
	cut bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.cut = b.cut || err != nil && err != io.EOF
	return n, err
}

// whyCut asks for a file once more: an answer that was begun cannot say that its message
// was recalled, or that the session is over.
func whyCut(ctx context.Context, c *cli.Client, path string) error {
	resp, err := c.Request(ctx, http.MethodGet, path, "", nil, 0)
	if err == nil {
		resp.Body.Close()
	}
	return err
}

// written is what file get has put on the disk.
type written struct {
	Bytes  int64          `json:"bytes"`
	Path   string         `json:"path"`
	SentAs string         `json:"sent_as,omitempty"`
	Folder *folder.Report `json:"folder,omitempty"`
	Kept   string         `json:"kept,omitempty"` // where the folder is that it has replaced
}

func showWritten(a *cli.App, w written) {
	if w.Folder == nil {
		a.Printf("%s, %s\n", cli.Clean(w.Path), cli.BytesText(w.Bytes))
	} else {
		a.Printf("%s: %s\n", cli.Clean(w.Path), folderText(*w.Folder))
		showOddEntries(a, *w.Folder)
	}
	if w.SentAs != "" {
		a.Printf("renamed: it was sent as %s\n", cli.Clean(w.SentAs))
	}
	if w.Kept != "" {
		a.Printf("what was there is kept as %s\n", cli.Clean(w.Kept))
	}
}
