package chatcmd

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/photo"
)

type photoFlags struct {
	sendFlags
	burn       burnFlag
	size, name string
	onRequest  bool
}

// PhotoCmd returns "outrider photo", which sends a photo or video without its location metadata.
func PhotoCmd(a *cli.App) *cobra.Command {
	var f photoFlags
	c := &cobra.Command{
		Use: "photo TO FILE", Short: "Send a photo or video without location metadata",
		Long: `Photo sends a JPEG, PNG, HEIC, AVIF, WebP, MP4 or MOV without its location,
time and camera metadata. A small preview arrives before the file.

  --size small     at most 640 pixels on the longer side
  --size medium    at most 1,280
  --size full      full resolution
  --size original  the unchanged file, including location metadata

Previews and smaller sizes need ffmpeg, except for JPEG and PNG.

On a slow path a reduced copy of a photo goes first, and the photo follows behind
other traffic. With --on-request, a large one waits until a recipient runs
"outrider file request", or until there is a fast path.`,
		Example: "  outrider photo bravo bridge.jpg --size small\n  outrider photo group:Convoy ford.mov",
		Args:    cobra.ExactArgs(2), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error { return f.send(cmd.Context(), a, args[0], args[1]) },
	}
	f.add(c)
	f.burn.add(c)
	c.Flags().StringVar(&f.size, "size", "full", "small, medium, full or original")
	c.Flags().StringVar(&f.name, "name", "", "the name the recipient sees (default: that of the file)")
	c.Flags().BoolVar(&f.screenshot, "screenshot", false, "mark it as a screenshot, for recipients and the archive")
	c.Flags().BoolVar(&f.onRequest, "on-request", false, "on a slow path, send the photo itself only on request")
	return c
}

// send strips and scales the file in this process, and uploads the result. The node does not do
// that work, because it would have to hold a long video in memory.
func (f photoFlags) send(ctx context.Context, a *cli.App, to, path string) error {
	precedence, ttl, err := f.parse()
	burn, burnErr := f.burn.seconds()
	if err := cmp.Or(err, burnErr); err != nil {
		return err
	}
	size, err := photo.ParseSize(f.size)
	if err != nil {
		return cli.UsageError("--size: %v", err)
	}
	file, length, err := cli.OpenPlainFile(path)
	if err != nil {
		return err
	}
	defer file.Close()
	watched := cli.WatchFile(file, length)
	c, err := a.Client()
	if err != nil {
		return err
	}
	made, err := photo.Make(ctx, file, cmp.Or(f.name, filepath.Base(path)), size)
	if refusal, is := errors.AsType[photo.Refusal](err); is {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "not_that_size", Message: cli.Clean(path) + ": " + string(refusal), Hint: "nothing was sent; try another --size"}
	} else if err != nil {
		return err
	}
	defer made.Close()
	q := url.Values{}
	for name, v := range map[string]string{
		"name": made.Name, "size": wire.PhotoReady, "preview": base64.RawURLEncoding.EncodeToString(made.Preview), "precedence": precedence, "burn_s": strconv.FormatInt(burn, 10),
	} {
		q.Set(name, v)
	}
	if f.screenshot {
		q.Set("screenshot", "1")
	}
	if f.onRequest {
		q.Set("on_request", "1")
	}
	if ttl > 0 {
		q.Set("ttl_s", strconv.FormatInt(ttl, 10))
	}
	archiveNotice(ctx, a, c)
	var raw []byte
	var sent wire.SentPhoto
	draft := draftTo(to, "", 0)
	send := func() (err error) {
		raw, err = upload(ctx, c, "/v1/photos?"+withRecipient(q, draft), cmp.Or(made.MediaType, mediaTypeOf(made.Name, nil)), watched.Body(made, made.Size()), made.Size())
		return err
	}
	byTitle, err := sendOrTryTitle(&draft, func() error { return c.SendOnce(ctx, f.once, send) })
	if err == nil {
		err = cli.DecodeRaw(raw, &sent)
	}
	if err != nil {
		return err
	}
	sent.Notes = append(sent.Notes, made.Notes...)
	if a.JSON {
		return a.Emit(sent)
	}
	showSentTo(a, sent.Message, byTitle)
	cutText(a, sent.Message, f.sendFlags)
	radioNotice(ctx, a, sent.Message.ID)
	a.Printf("%s, %s\n", cli.Clean(made.Name), cli.BytesText(made.Size()))
	reducedNotice(ctx, a, sent.Message)
	for _, note := range sent.Notes {
		a.Printf("%s\n", note)
	}
	a.KeyNotes(ctx, c, func(p wire.User) bool { return p.ID == sent.Message.To.ID })
	return a.WriteErr
}

// reducedNotice tells the sender of a photo if a reduced copy goes first, or should have.
func reducedNotice(ctx context.Context, a *cli.App, m wire.Message) {
	if m.File != nil && m.File.NotReduced {
		a.Printf("the path is slow, and no reduced copy could be made: the photo goes as it is\nto stop it: outrider file cancel %s\n", cli.Clean(m.ID))
	}
	if m.File == nil || m.File.ReducedCopy == "" {
		return
	}
	follows := "behind other traffic"
	if m.ReasonCode == "file_on_request" {
		follows = "on request, or once there is a fast path"
	}
	a.Printf("the path is slow, so a reduced copy goes first: %s\nthe photo follows %s\n", cli.Clean(m.File.ReducedCopy), follows)
	radioNotice(ctx, a, m.File.ReducedCopy)
}

// fileRequestCmd returns "outrider file request".
func fileRequestCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "request MESSAGE", Short: "Ask for a picture that is sent on request",
		Long: `Request asks for the full picture after its reduced copy has crossed a slow path.
"outrider file list" shows such a picture as "on request". It is sent when the
request arrives and its sender is logged in.`,
		Example:     "  outrider file request k3v7x2ma5qhd6yw2nfzj4tbe4u",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := messageID(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			var m wire.Message
			return a.Do(cmd.Context(), http.MethodPost, "/v1/files/"+id+"/request", nil, &m, func() {
				a.Printf("%s  %s\n", id, cli.Clean(cmp.Or(m.Reason, "the picture is here")))
			})
		},
	}
}
