package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/photo"
)

type photoFlags struct {
	sendFlags
	burn       burnFlag
	size, name string
}

func photoCmd(a *app) *cobra.Command {
	var f photoFlags
	c := &cobra.Command{
		Use: "photo TO FILE", Short: "Send a photo or video without location metadata",
		Long: `Photo sends a JPEG, PNG, MP4 or MOV without its location, time and camera
metadata. A small preview arrives before the file.

  --size small     at most 640 pixels on the longer side
  --size medium    at most 1,280
  --size full      full resolution
  --size original  the unchanged file, including location metadata

Video previews and smaller video sizes need ffmpeg on this machine.`,
		Example: "  outrider photo bravo bridge.jpg --size small\n  outrider photo group:Convoy ford.mov",
		Args:    cobra.ExactArgs(2), Annotations: exits(exitNotRunning, exitLogin, exitRefused, exitMissing, exitConflict, exitBusy),
		RunE: func(cmd *cobra.Command, args []string) error { return f.send(cmd.Context(), a, args[0], args[1]) },
	}
	f.add(c)
	f.burn.add(c)
	c.Flags().StringVar(&f.size, "size", "full", "small, medium, full or original")
	c.Flags().StringVar(&f.name, "name", "", "the name the recipient sees (default: that of the file)")
	c.Flags().BoolVar(&f.screenshot, "screenshot", false, "mark it as a screenshot, for recipients and the archive")
	return c
}

// send makes the file fit here, where it lies: the node could hold a long video only in memory.
func (f photoFlags) send(ctx context.Context, a *app, to, path string) error {
	precedence, ttl, err := f.parse()
	burn, burnErr := f.burn.seconds()
	if err := cmp.Or(err, burnErr); err != nil {
		return err
	}
	size, err := photo.ParseSize(f.size)
	if err != nil {
		return usageError("--size: %v", err)
	}
	file, length, err := openPlainFile(path)
	if err != nil {
		return err
	}
	defer file.Close()
	watched := watchFile(file, length)
	c, err := a.client()
	if err != nil {
		return err
	}
	made, err := photo.Make(ctx, file, cmp.Or(f.name, filepath.Base(path)), size)
	if refusal, is := errors.AsType[photo.Refusal](err); is {
		return &failure{exit: exitUsage, code: "not_that_size", message: clean(path) + ": " + string(refusal), hint: "nothing was sent; try another --size"}
	} else if err != nil {
		return err
	}
	defer made.Close()
	q := whomQuery(to)
	for name, v := range map[string]string{
		"name": made.Name, "size": wire.PhotoReady, "preview": base64.RawURLEncoding.EncodeToString(made.Preview), "precedence": precedence, "burn_s": strconv.FormatInt(burn, 10),
	} {
		q.Set(name, v)
	}
	if f.screenshot {
		q.Set("screenshot", "1")
	}
	if ttl > 0 {
		q.Set("ttl_s", strconv.FormatInt(ttl, 10))
	}
	archiveNotice(ctx, a, c)
	var raw []byte
	var sent wire.SentPhoto
	err = c.sendOnce(ctx, f.once, func() (err error) {
		raw, err = upload(ctx, c, "/v1/photos?"+q.Encode(), cmp.Or(made.MediaType, mediaTypeOf(made.Name, nil)), watched.body(made, made.Size()), made.Size())
		return err
	})
	if err == nil {
		err = decodeRaw(raw, &sent)
	}
	if err != nil {
		return err
	}
	if sent.Notes = append(sent.Notes, made.Notes...); a.json {
		return a.emit(sent)
	}
	showSent(a, sent.Message)
	cutText(a, sent.Message, f.sendFlags)
	a.printf("%s, %s\n", clean(made.Name), bytesText(made.Size()))
	for _, note := range sent.Notes {
		a.printf("%s\n", note)
	}
	a.keyNotes(ctx, c, func(p wire.User) bool { return p.ID == sent.Message.To.ID })
	return a.werr
}
