// Package plainsearch searches for plaintext that must not exist, on the disks of nodes and in
// captures of their network traffic. Start with New.
//
// A Searcher is given needles: texts, parts of files, names and coordinates. It finds each one
// raw, in hexadecimal (both cases), in base64 (every alignment, both alphabets), in UTF-16
// (both byte orders), and any of these inside zstd frames. For needles of 32 bytes or more it
// also finds parts. A capture is searched as a file and again flow by flow, which finds text
// that spans packets. File and directory names are searched too.
//
// Input is streamed, so memory does not grow with its size. Data that cannot be decoded, such
// as a damaged zstd frame, is still searched raw.
package plainsearch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/field-tests/pcap"
)

const (
	chunk = 256 << 10
	// hitsMax limits the hits reported for one form of a needle in one file or stream.
	hitsMax = 8
)

// A Hit is one occurrence of a needle. It has the needle's name, never its content.
type Hit struct {
	Needle string
	Form   string // raw, hex, base64, UTF-16LE, UTF-16BE
	Where  string // path of the file
	Inside string // enclosing container, if any: "zstd", "stream 10.0.0.1:1->10.0.0.2:2/tcp"
	Offset int64  // of the hit's first byte, within Inside if that is set
}

// String describes the hit in one line.
func (h Hit) String() string {
	s := fmt.Sprintf("%s (%s) in %s", h.Needle, h.Form, h.Where)
	if h.Inside != "" {
		s += ", " + h.Inside
	}
	return fmt.Sprintf("%s at %d", s, h.Offset)
}

// A Searcher searches for a fixed set of needles in all their encodings. It is safe for
// concurrent use.
type Searcher struct {
	needles []Needle
	forms   []form
	auto    *automaton
	dicts   [][]byte
}

// New prepares a search. It rejects needles so short that they could occur by chance. dicts are
// zstd dictionaries with which frames may have been compressed.
func New(needles []Needle, dicts ...[]byte) (*Searcher, error) {
	if len(needles) == 0 {
		return nil, errors.New("plainsearch: nothing to look for")
	}
	s := &Searcher{needles: needles, dicts: dicts}
	for i, n := range needles {
		f, err := n.forms(i)
		if err != nil {
			return nil, err
		}
		s.forms = append(s.forms, f...)
	}
	s.auto = newAutomaton(s.forms)
	return s, nil
}

// Tree searches files and directories recursively. An unreadable file is an error, but does not
// stop the search. Of sockets, pipes and devices only the name is searched.
func (s *Searcher) Tree(paths ...string) ([]Hit, error) {
	var hits []Hit
	var errs []error
	for _, root := range paths {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				errs = append(errs, err)
				return nil
			}
			if rel, rerr := filepath.Rel(root, path); rerr == nil && rel != "." {
				hits = append(hits, s.name(path, d.Name())...)
			}
			if d.Type()&fs.ModeSymlink != 0 {
				if target, lerr := os.Readlink(path); lerr == nil {
					hits = append(hits, s.name(path, target)...)
				}
			}
			if !d.Type().IsRegular() {
				return nil
			}
			found, err := s.File(path)
			hits = append(hits, found...)
			if err != nil {
				errs = append(errs, err)
			}
			return nil
		})
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return hits, fmt.Errorf("plainsearch: %w", err)
	}
	return hits, nil
}

// name searches the name of a file.
func (s *Searcher) name(path, name string) []Hit {
	sink := newSink(path)
	sc := s.newScanner(sink, "file name", depthMax)
	sc.write([]byte(name))
	return sink.hits
}

// File searches one file. A pcap capture is also searched flow by flow.
func (s *Searcher) File(path string) ([]Hit, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("plainsearch: %w", err)
	}
	defer f.Close()
	hits, err := s.Reader(path, f)
	if err != nil {
		return hits, err
	}
	var head [4]byte
	if n, _ := f.ReadAt(head[:], 0); !pcap.IsCapture(head[:n]) {
		return hits, nil
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return hits, fmt.Errorf("plainsearch: %w", err)
	}
	more, err := s.capture(path, f)
	return append(hits, more...), err
}

// Reader searches all bytes of r. where labels the hits.
func (s *Searcher) Reader(where string, r io.Reader) ([]Hit, error) {
	sink := newSink(where)
	sc := s.newScanner(sink, "", 0)
	defer sc.close()
	buf := make([]byte, chunk)
	for {
		n, err := r.Read(buf)
		sc.write(buf[:n])
		if errors.Is(err, io.EOF) {
			sc.close()
			return sink.hits, nil
		}
		if err != nil {
			return sink.hits, fmt.Errorf("plainsearch: read %s: %w", where, err)
		}
	}
}

// sink collects the hits of one file.
type sink struct {
	where string
	hits  []Hit
	count map[string]int
}

func newSink(where string) *sink { return &sink{where: where, count: map[string]int{}} }

func (k *sink) add(h Hit) {
	key := h.Needle + "\x00" + h.Form + "\x00" + h.Inside
	k.count[key]++
	if k.count[key] > hitsMax {
		return
	}
	h.Where = k.where
	k.hits = append(k.hits, h)
}

// A scanner searches one byte stream that is written to it in pieces.
type scanner struct {
	s      *Searcher
	sink   *sink
	inside string
	depth  int // number of enclosing zstd frames
	state  int32
	offset int64
	zstd   *zstdFinder
}

func (s *Searcher) newScanner(k *sink, inside string, depth int) *scanner {
	sc := &scanner{s: s, sink: k, inside: inside, depth: depth}
	if depth < depthMax {
		sc.zstd = &zstdFinder{parent: sc}
	}
	return sc
}

var zeros = make([]byte, chunk)

func (sc *scanner) write(b []byte) {
	// Skip long runs of zeros, which fill sparse files and contain no needle.
	if len(b) > 4096 && bytes.Equal(b, zeros[:min(len(b), chunk)]) {
		sc.state = sc.s.auto.scan(sc.state, b[:64], sc.found)
		sc.state = 0
		if sc.zstd != nil {
			sc.zstd.write(b)
		}
		sc.offset += int64(len(b))
		return
	}
	sc.state = sc.s.auto.scan(sc.state, b, sc.found)
	if sc.zstd != nil {
		sc.zstd.write(b)
	}
	sc.offset += int64(len(b))
}

func (sc *scanner) found(i, end int) {
	f := sc.s.forms[i]
	sc.sink.add(Hit{Needle: sc.s.needles[f.needle].Name, Form: f.how, Inside: sc.inside, Offset: sc.offset + int64(end-len(f.bytes))})
}

func (sc *scanner) close() {
	if sc.zstd != nil {
		sc.zstd.close()
	}
}

// Summary lists the distinct hits, one on each line, for a failure message.
func Summary(hits []Hit) string {
	var lines []string
	for _, h := range hits {
		lines = append(lines, h.String())
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}
