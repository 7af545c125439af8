package photo

import (
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"time"

	"outrider/mesh/memory"
	"outrider/node/internal/base/sandbox"
)

const (
	frameTime    = 30 * time.Second // timeout for decoding one frame
	threadMemory = 384 << 20        // for each thread of ffmpeg, enough for 4K
)

// An ffmpeg runs the program in a sandbox on one file, with a fixed demuxer whatever the content.
type ffmpeg struct {
	program, demuxer string
	in               *os.File
	left             *budget
}

// findFFmpeg locates ffmpeg, and adds a note for each protection that the sandbox lacks on this machine.
func (m *Made) findFFmpeg(in *os.File, demuxer string) (ffmpeg, error) {
	program, err := exec.LookPath("ffmpeg")
	if err != nil {
		return ffmpeg{}, errors.New("this machine has no ffmpeg")
	}
	for _, gap := range sandbox.Gaps() {
		m.Notes = append(m.Notes, "on this machine ffmpeg "+gap)
	}
	return ffmpeg{program, demuxer, in, &m.left}, nil
}

// run runs ffmpeg and returns its output, of at most room bytes. Its messages are discarded,
// because they quote the file's metadata.
func (f ffmpeg) run(ctx context.Context, side int, room int64, args ...string) (*os.File, int64, error) {
	out, err := Memory()
	if err != nil {
		return nil, 0, err
	}
	defer memory.OffHeap(int64(*f.left))()
	limits := sandbox.Limits{Memory: int64(*f.left) - room, Output: room}
	threads := strconv.Itoa(max(1, min(runtime.NumCPU(), int(limits.Memory/threadMemory))))
	scale := fmt.Sprintf("scale=w='min(%d,iw)':h='min(%[1]d,ih)':force_original_aspect_ratio=decrease:force_divisible_by=2", side)
	// Without -xerror, frames that get no memory would be left out silently.
	input := []string{"-nostdin", "-loglevel", "quiet", "-xerror", "-filter_threads", "1", "-threads", threads, "-protocol_whitelist", "file"}
	if f.demuxer != "mov" {
		input = append(input, "-noautorotate") // only some versions follow Exif
	}
	err = sandbox.Run(ctx, limits, f.in, out, f.program, slices.Concat(input, []string{
		"-f", f.demuxer, "-i", sandbox.Input,
		"-map", "0:V:0", "-map_metadata", "-1", "-map_chapters", "-1", "-vf", scale, "-fflags", "+bitexact", "-threads", threads,
	}, args, []string{"-y", sandbox.Output})...)
	n, serr := out.Seek(0, io.SeekEnd)
	if err = errors.Join(err, serr); err != nil {
		return nil, n, errors.Join(err, out.Close())
	}
	return out, n, nil
}

// failure explains an error of run. The exit status does not tell a lack of memory from a bad file.
func (f ffmpeg) failure(err error) error {
	if errors.Is(err, sandbox.ErrSetup) {
		return errors.New("this machine's ffmpeg cannot be started in a sandbox")
	}
	return fmt.Errorf("ffmpeg lacks a codec, finds it damaged, or needs over %d MiB of memory (%s)", *f.left>>20, moreMemory)
}

// frame returns the first frame, scaled so that its longer side is at most side pixels.
func (f ffmpeg) frame(ctx context.Context, side int) (image.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, frameTime)
	defer cancel()
	out, n, err := f.run(ctx, side, int64(5*side*side), "-frames:v", "1", "-c:v", "png", "-pix_fmt", "rgba", "-compression_level", "0", "-f", "image2pipe")
	if err != nil {
		return nil, f.failure(err)
	}
	defer out.Close()
	s, err := loadStill(io.NewSectionReader(out, 0, n))
	if err != nil {
		return nil, f.failure(err)
	}
	return s.decode(*f.left-budget(2*n), moreMemory)
}
