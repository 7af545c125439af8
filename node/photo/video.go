package photo

import (
	"context"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

const errPhotoFrames = Refusal("each frame of that video is a photo that can have its own location metadata: send it small or medium, which removes that")

// rates gives the video and audio bit rates for each reduced size.
var rates = map[Size][2]string{Small: {"300k", "32k"}, Medium: {"1200k", "64k"}}

// Memory returns an anonymous file that exists only in memory.
func Memory() (*os.File, error) {
	fd, err := unix.MemfdCreate("outrider", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("photo: a file in memory: %w", err)
	}
	return os.NewFile(uintptr(fd), "memory"), nil
}

func (m *Made) video(ctx context.Context, f *os.File, size Size, head []byte) error {
	clean, ix, err := cleanMovie(f, m.Size(), &m.left)
	if err != nil {
		return err
	}
	if size == Full {
		if ix.photos {
			return errPhotoFrames
		}
		if clean, err = ix.cleanFrames(ctx, clean); err != nil {
			return err
		}
	}
	m.MediaType = "video/mp4"
	if string(head[4:8]) != "ftyp" || string(head[8:12]) == "qt  " {
		m.MediaType = "video/quicktime"
	}
	if size != Original {
		m.SectionReader = clean
	}
	_, smaller := forms[size]
	program, err := m.findFFmpeg(f, "mov")
	switch {
	case err != nil && smaller:
		return Refusal("a video is made smaller by ffmpeg, and this machine has none: install it, or send the video in full")
	case err != nil:
		m.Notes = append(m.Notes, "it has no preview: "+err.Error())
		return nil
	case smaller:
		if err := m.shrinkVideo(ctx, program, size); err != nil {
			return err
		}
	}
	if img, err := program.frame(ctx, 2*previewSide); err != nil {
		m.Notes = append(m.Notes, "it has no preview: "+err.Error())
	} else {
		m.Preview = preview(img, 0)
	}
	return ctx.Err()
}

// shrinkVideo uses the new encoding even if it is larger, since only that removes metadata inside frames.
func (m *Made) shrinkVideo(ctx context.Context, f ffmpeg, size Size) (err error) {
	room, n := min(MaxMade, int64(m.left)/6), int64(0)
	x264 := []string{"libx264", "-preset", "veryfast", "-a53cc", "0"} // closed captions can hold a position
	if m.left < threadMemory {
		x264 = append(x264, "-tune", "zerolatency") // buffers no frames
	}
	for _, codec := range [][]string{x264, {"libopenh264"}} { // H.264 plays everywhere
		m.memory, n, err = f.run(ctx, forms[size].side, room, slices.Concat([]string{"-c:v"}, codec, []string{
			"-b:v", rates[size][0], "-pix_fmt", "yuv420p", "-map", "0:a:0?", "-c:a", "aac", "-ac", "1", "-b:a", rates[size][1],
			"-movflags", "+faststart", "-f", "mp4",
		})...)
		if err == nil || n >= room {
			break
		}
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case n >= room:
		return Refusal(fmt.Sprintf("made smaller it still has over %d MiB: cut it, or send it in full", room>>20))
	case err != nil:
		return notSmaller(f.failure(err))
	case n >= m.Size():
		m.Notes = append(m.Notes, "it was encoded again, but got no smaller")
	}
	m.rename(".mp4", "video/mp4")
	m.left -= budget(n)
	m.SectionReader, _, err = cleanMovie(m.memory, n, &m.left)
	return err
}
