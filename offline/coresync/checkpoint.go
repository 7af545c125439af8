package coresync

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"outrider/mesh/identity"
)

// A checkpoint says that a node had everything of some mailboxes up to a mark. That stays
// true, so an old or lost checkpoint only costs offers.
type checkpoint struct {
	at    mark
	boxes map[identity.Tag]interest
}

const checkpointHead = "outrider-core-checkpoint 1\n"

func (c checkpoint) encode(core [16]byte) []byte {
	out := slices.Concat([]byte(checkpointHead), core[:], c.at.pack())
	for tag, want := range c.boxes {
		out = append(append(out, byte(want)), tag[:]...)
	}
	sum := sha256.Sum256(out)
	return append(out, sum[:]...)
}

// readCheckpoint takes a damaged file, or that of another core, for an empty checkpoint.
func readCheckpoint(raw []byte, core [16]byte) (c checkpoint) {
	end := max(len(raw)-sha256.Size, 0)
	sum := sha256.Sum256(raw[:end])
	body, ok := bytes.CutPrefix(raw[:end], append([]byte(checkpointHead), core[:]...))
	if !ok || !bytes.Equal(sum[:], raw[end:]) || len(body) < markBytes || (len(body)-markBytes)%(1+tagBytes) != 0 {
		return c
	}
	c = checkpoint{readMark(body[:markBytes]), map[identity.Tag]interest{}}
	for row := range slices.Chunk(body[markBytes:], 1+tagBytes) {
		c.boxes[identity.Tag(row[1:])] = interest(row[0])
	}
	return c
}
