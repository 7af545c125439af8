package backup

import (
	"bytes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/reedsolomon"
)

// Format 2 carries a stream of records in stripes. Each sector of a stripe is sealed on
// its own, and Reed-Solomon parity over the plaintexts replaces any paritySectors of them.
// Only sectors that passed authentication go into a reconstruction.
const (
	dataSectors   = 120
	paritySectors = 8
	stripeSectors = dataSectors + paritySectors
	stripeSize    = stripeSectors * sectorSize

	tagSize    = 16
	shardSize  = sectorSize - tagSize // plaintext of a sector
	shardHead  = 4                    // offset of its first record, and bytes in use
	shardSpace = shardSize - shardHead
	noRecord   = 0xffff // no record begins in the sector
)

// A stripe is the buffer for one stripe, whose sectors are sealed and opened in place.
type stripe struct {
	aead   cipher.AEAD
	code   reedsolomon.Encoder
	header []byte // the sector that precedes headerStripes
	number int64
	raw    []byte
	shards [][]byte // the plaintext of each sector in raw; empty if it is lost
}

func newStripe(aead cipher.AEAD, h header) (stripe, error) {
	sector, err := h.encode()
	if err != nil {
		return stripe{}, err
	}
	code, err := reedsolomon.New(dataSectors, paritySectors, reedsolomon.WithCauchyMatrix(), reedsolomon.WithInversionCache(false), reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		return stripe{}, fmt.Errorf("backup: %w", err)
	}
	s := stripe{aead: aead, code: code, header: sector, raw: make([]byte, stripeSize), shards: make([][]byte, stripeSectors)}
	for i := range s.shards {
		s.shards[i] = s.sector(i)[:shardSize]
	}
	return s, nil
}

func (s *stripe) sector(i int) []byte {
	return s.raw[i*sectorSize : (i+1)*sectorSize : (i+1)*sectorSize]
}

// nonce ties a sector to its position. Number 0 is the header's.
func (s *stripe) nonce(i int) []byte { return nonce(1 + uint64(s.number)*stripeSectors + uint64(i)) }

// A stripeWriter packs records into stripes.
type stripeWriter struct {
	stripe
	w    io.Writer
	used int // bytes of records in this stripe
}

// record appends one record, given in parts.
func (s *stripeWriter) record(parts ...[]byte) error {
	first := true
	for _, p := range parts {
		for len(p) > 0 {
			if s.used == dataSectors*shardSpace {
				if err := s.flush(); err != nil {
					return err
				}
			}
			shard, at := s.shards[s.used/shardSpace], s.used%shardSpace
			if at == 0 {
				binary.BigEndian.PutUint16(shard, noRecord)
			}
			if first && binary.BigEndian.Uint16(shard) == noRecord {
				binary.BigEndian.PutUint16(shard, uint16(at))
			}
			n := copy(shard[shardHead+at:], p)
			binary.BigEndian.PutUint16(shard[2:], uint16(at+n))
			s.used = s.used + n
			p = p[n:]
			first = false
		}
	}
	return nil
}

// flush writes the stripe, however full it is, and begins the next.
func (s *stripeWriter) flush() error {
	if err := s.code.Encode(s.shards); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	var workers sync.WaitGroup
	for worker := range parallelChunks {
		workers.Go(func() {
			for i := worker; i < stripeSectors; i += parallelChunks {
				s.aead.Seal(s.shards[i][:0], s.nonce(i), s.shards[i], nil)
			}
		})
	}
	workers.Wait()
	if slices.Contains(headerStripes, s.number) {
		if _, err := s.w.Write(s.header); err != nil {
			return fmt.Errorf("backup: write: %w", err)
		}
	}
	if _, err := s.w.Write(s.raw); err != nil {
		return fmt.Errorf("backup: write: %w", err)
	}
	clear(s.raw)
	s.number, s.used = s.number+1, 0
	return nil
}

// errGap means that records were lost. Reading goes on at the start of a later one.
var errGap = errors.New("backup: sectors are lost")

// A stripeReader returns the stream of records, and repairs what parity allows.
type stripeReader struct {
	stripe
	m       *medium
	report  *Report
	waiting [][]byte // data sectors of this stripe that were not read yet
	rest    []byte   // unread bytes of the current sector
	adrift  bool     // after a gap, until a record begins
	beyond  bool     // this stripe is damaged beyond repair
}

func (s *stripeReader) Read(p []byte) (int, error) {
	for len(s.rest) == 0 {
		if len(s.waiting) == 0 {
			if err := s.load(); err != nil {
				return 0, err
			}
		}
		shard := s.waiting[0]
		s.waiting = s.waiting[1:]
		if len(shard) == 0 {
			s.adrift = true
			return 0, errGap
		}
		first, used := int(binary.BigEndian.Uint16(shard)), int(binary.BigEndian.Uint16(shard[2:]))
		s.rest = shard[shardHead:][:min(used, shardSpace)]
		if s.adrift {
			s.adrift = first >= len(s.rest)
			s.rest = s.rest[min(first, len(s.rest)):]
		}
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// load reads and repairs the next stripe.
func (s *stripeReader) load() error {
	if slices.Contains(headerStripes, s.number) {
		sector := s.sector(0)
		if s.m.read(sector) == sectorSize && !bytes.Equal(sector, s.header) {
			s.report.BadBytes += sectorSize
		}
	}
	present := s.m.read(s.raw)
	if err := s.m.failure(); err != nil {
		return err
	}
	if present == 0 {
		s.report.Cut = s.report.Cut || !s.beyond // else the last record may just have been lost
		return io.EOF
	}
	s.report.Cut = present < stripeSize
	lost := 0
	for i := range s.shards {
		sector := s.sector(i)
		s.shards[i] = sector[:0]
		if (i+1)*sectorSize > present {
			lost++
		} else if _, err := s.aead.Open(sector[:0], s.nonce(i), sector, nil); err != nil {
			lost++
			s.report.BadBytes += sectorSize
		} else {
			s.shards[i] = sector[:shardSize]
		}
	}
	s.beyond = lost > paritySectors
	if lost > 0 && !s.beyond {
		if err := s.code.ReconstructData(s.shards); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	}
	s.number, s.waiting = s.number+1, s.shards[:dataSectors]
	return nil
}
