package delta

import (
	"context"
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/zstd"
)

// MakeMemory is the most memory that Make needs, in bytes.
const MakeMemory = 48 << 20

// Make writes the delta from base to target. Both must be smaller than 1 GiB.
func Make(ctx context.Context, w io.Writer, base, target *io.SectionReader) error {
	ix, err := newIndex(base)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(w, magic); err != nil {
		return err
	}
	zip, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window), zstd.WithEncoderLevel(zstd.SpeedBetterCompression))
	if err != nil {
		return err
	}
	m := matcher{base: ix}
	var b block
	want, got := make([]byte, blockSize+wordSize-1), make([]byte, blockSize+wordSize-1)
	for at := int64(0); at < target.Size(); at += blockSize {
		if err := ctx.Err(); err != nil {
			return err
		}
		n := int(min(target.Size()-at, blockSize))
		if read, err := target.ReadAt(want[:n], at); read < n {
			return err
		}
		b.setSteps(m.match(want[:n]), want[:n], int(at))
		if err := b.assemble(got[:n], base, at); err != nil {
			return err
		}
		b.setCorrections(got, want, n)
		if err := b.write(zip); err != nil {
			return err
		}
	}
	return zip.Close()
}

// setSteps encodes the spans of a block that begins at position at of the target.
func (b *block) setSteps(spans []span, target []byte, at int) {
	b.steps, b.literals = b.steps[:0], b.literals[:0]
	shift := at
	for _, s := range spans {
		b.steps = binary.AppendVarint(b.steps, int64(s.shift-shift))
		b.steps = binary.AppendUvarint(b.steps, uint64(s.copyEnd-s.start))
		b.steps = binary.AppendUvarint(b.steps, uint64(s.end-s.copyEnd))
		b.literals = append(b.literals, target[s.copyEnd:s.end]...)
		shift = s.shift
	}
}

// setCorrections encodes the corrections that turn the first n bytes of got into those of want.
// Whole words are subtracted, so that addresses which moved equally far get the same addend.
func (b *block) setCorrections(got, want []byte, n int) {
	b.gaps, b.addends = b.gaps[:0], b.addends[:0]
	for i, end := 0, 0; i < n; {
		if got[i] == want[i] {
			i++
			continue
		}
		addend := int32(word(want[i:]) - word(got[i:]))
		b.gaps = binary.AppendUvarint(b.gaps, uint64(i-end))
		b.addends = binary.AppendVarint(b.addends, int64(addend))
		i += wordSize
		end = i
	}
}

func (b *block) write(zip *zstd.Encoder) error {
	for _, column := range b.columns() {
		if _, err := zip.Write(binary.AppendUvarint(nil, uint64(len(*column)))); err != nil {
			return err
		}
		if _, err := zip.Write(*column); err != nil {
			return err
		}
		if err := zip.Flush(); err != nil { // gives each column its own entropy tables
			return err
		}
	}
	return nil
}
