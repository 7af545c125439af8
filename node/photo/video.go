package photo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const frameTime = 30 * time.Second // that ffmpeg has for one frame

// rates are the bits in a second of a smaller video's picture and sound.
var rates = map[Size][2]string{Small: {"300k", "32k"}, Medium: {"1200k", "64k"}}

// Memory returns a file that lies on no disk.
func Memory() (*os.File, error) {
	fd, err := unix.MemfdCreate("outrider", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("photo: a file in memory: %w", err)
	}
	return os.NewFile(uintptr(fd), "memory"), nil
}

func (m *Made) video(ctx context.Context, f *os.File, size Size, head []byte) error {
	clean, err := cleanMovie(f, m.Size())
	if err != nil {
		return err
	}
	if m.MediaType = "video/mp4"; string(head[4:8]) != "ftyp" || string(head[8:12]) == "qt  " {
		m.MediaType = "video/quicktime"
	}
	if size != Original {
		m.SectionReader = clean
	}
	_, smaller := forms[size]
	program, err := exec.LookPath("ffmpeg")
	switch {
	case err != nil && smaller:
		return Refusal("a video is made smaller by ffmpeg, and this machine has none: install it, or send the video in full")
	case err != nil:
		m.Notes = append(m.Notes, "it has no preview: this machine has no ffmpeg")
		return nil
	case smaller:
		if err := m.shrinkVideo(ctx, ffmpeg{program, f}, size); err != nil {
			return err
		}
	}
	if m.Preview = (ffmpeg{program, f}).frame(ctx); m.Preview == nil {
		m.Notes = append(m.Notes, "it has no preview: ffmpeg reads no frame of it")
	}
	return ctx.Err()
}

// An ffmpeg reads one file as MP4 or MOV, whatever is in it, and no other file or address.
type ffmpeg struct {
	program string
	in      *os.File
}

// run returns what ffmpeg has written. What it says is dropped: it quotes the file's metadata.
func (f ffmpeg) run(ctx context.Context, side int, args ...string) (*os.File, int64, error) {
	out, err := Memory()
	if err != nil {
		return nil, 0, err
	}
	scale := fmt.Sprintf("scale=w='min(%d,iw)':h='min(%[1]d,ih)':force_original_aspect_ratio=decrease:force_divisible_by=2", side)
	cmd := exec.CommandContext(ctx, f.program, slices.Concat([]string{
		"-nostdin", "-loglevel", "quiet", "-protocol_whitelist", "file", "-f", "mov", "-i", "/dev/fd/3",
		"-map", "0:V:0", "-map_metadata", "-1", "-map_chapters", "-1", "-vf", scale, "-fflags", "+bitexact",
	}, args, []string{"-y", "/dev/fd/4"})...)
	cmd.ExtraFiles = []*os.File{f.in, out}
	err = cmd.Run()
	n, serr := out.Seek(0, io.SeekEnd)
	if err = errors.Join(err, serr); err != nil {
		return nil, 0, errors.Join(err, out.Close())
	}
	return out, n, nil
}

func (f ffmpeg) frame(ctx context.Context) []byte {
	ctx, cancel := context.WithTimeout(ctx, frameTime)
	defer cancel()
	out, n, err := f.run(ctx, 2*previewSide, "-frames:v", "1", "-c:v", "png", "-f", "image2pipe")
	if err != nil {
		return nil
	}
	defer out.Close()
	m := Made{SectionReader: io.NewSectionReader(out, 0, n)}
	_ = m.still(Full) // then there is no preview
	return m.Preview
}

// shrinkVideo leaves a video as it is if it gets no smaller.
func (m *Made) shrinkVideo(ctx context.Context, f ffmpeg, size Size) (err error) {
	most, n := min(m.Size(), MaxMade), int64(0)
	for _, codec := range [][]string{{"libx264", "-preset", "veryfast"}, {"libopenh264"}} { // H.264 plays everywhere
		m.memory, n, err = f.run(ctx, forms[size].side, slices.Concat([]string{"-c:v"}, codec, []string{
			"-b:v", rates[size][0], "-pix_fmt", "yuv420p", "-map", "0:a:0?", "-c:a", "aac", "-ac", "1", "-b:a", rates[size][1],
			"-fs", strconv.FormatInt(most, 10), "-movflags", "+faststart", "-f", "mp4",
		})...)
		if err == nil {
			break
		}
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return Refusal("this machine's ffmpeg cannot read that video, or writes no H.264: send it in full")
	case n >= MaxMade:
		return Refusal(fmt.Sprintf("made smaller it still has over %d MiB: cut it, or send it in full", MaxMade>>20))
	case n >= most:
		m.Notes = append(m.Notes, "it gets no smaller, and goes in full")
		return nil
	}
	m.rename(".mp4", "video/mp4")
	m.SectionReader, err = cleanMovie(m.memory, n)
	return err
}
