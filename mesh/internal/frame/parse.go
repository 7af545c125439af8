package frame

import (
	"crypto/sha256"
	"fmt"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// Parse decodes a frame strictly: it checks every length and limit, and rejects trailing
// bytes. The result aliases raw. An unknown type is not an error. It also hashes bundles, so
// that drivers can do that outside the machine's goroutine.
func Parse(raw []byte) (Frame, error) {
	if len(raw) == 0 {
		return nil, ErrMalformed
	}
	r := &reader{data: raw[1:]}
	f := parseControl(raw[0], r)
	if f == nil {
		f = parseCounted(raw[0], r)
	}
	if f == nil {
		f = parseGather(raw[0], r)
	}
	if f == nil {
		return Unknown{raw[0]}, nil
	}
	if err := r.end(); err != nil {
		return nil, fmt.Errorf("%w of type %s", ErrMalformed, Name(raw[0]))
	}
	return f, nil
}

func parseControl(kind byte, r *reader) Frame {
	switch kind {
	case TypeState:
		return parseState(r)
	case TypeSync:
		f := Sync{Seq: r.num(1 << 62), Root: r.id()}
		f.FreeKiB = r.num(1 << 62)
		return f
	case TypeGeneration:
		f := Generation{Generation: r.num(1 << 32), Mark: r.u32(), Seq: r.num(1 << 62), Root: r.id()}
		f.FreeKiB = r.num(1 << 62)
		f.Coming = r.words(MaxBatch)
		return f
	case TypeTags:
		return parseTags(r)
	case TypeScopes:
		var f Scopes
		for i := range f.Prints {
			f.Prints[i] = reconcile.Fingerprint{Count: r.num(1 << 32), Sum: r.u64()}
		}
		return f
	case TypeDiffer:
		return Differ{flags(r, 1<<routing.Scopes-1)}
	case TypeAsk:
		f := Ask{Scope: scope(r), Start: int(r.num(reconcile.MaxSymbols))}
		f.Count = int(r.num(MaxBatch))
		return f
	case TypeWant:
		f := Want{Scope: scope(r), Last: flags(r, 1) == 1}
		f.Shorts = r.words(MaxShorts)
		return f
	case TypeList:
		return List{scope(r)}
	case TypePick:
		f := Pick{Num: r.num(1 << 62)}
		f.Bits = r.rest()
		if len(f.Bits) > MaxBatch/8 {
			r.bad = true
		}
		return f
	case TypeGone:
		return Gone{r.words(MaxShorts)}
	case TypeAck:
		return parseAck(r, 0)
	case TypeTimedAck:
		at := r.num(maxAckTime)
		r.bad = r.bad || at == 0
		return parseAck(r, at)
	case TypeAbort:
		return Abort{r.num(1 << 62)}
	case TypePartial:
		return parsePartial(r)
	case TypeQuery:
		return Query{Query: r.u64(), Tag: tag(r), Hops: r.u8()}
	case TypePath:
		return Path{Query: r.u64(), Tag: tag(r), Hops: r.u8()}
	}
	return parseBlobControl(kind, r)
}

func parseBlobControl(kind byte, r *reader) Frame {
	switch kind {
	case TypeBlobAsk:
		var f BlobAsk
		for len(r.data) > 1 && !r.bad && len(f.Roots) < MaxRoots {
			f.Roots = append(f.Roots, r.root())
		}
		if f.Spare = len(r.data) == 1; f.Spare && r.u8() != 1 {
			r.bad = true
		}
		return f
	case TypeBlobHave:
		f := BlobHave{Root: r.root(), Length: r.num(blob.MaxLength)}
		if len(r.data) > MaxStretch {
			r.bad = true
		}
		f.Stretch = r.rest()
		return f
	case TypeBlobWant:
		f := BlobWant{Pull: r.num(1 << 62), Root: r.root(), First: int(r.num(blob.MaxLeaves))}
		f.Count, f.Offset = int(r.num(blob.GroupLeaves)), int(r.num(blob.LeafSize))
		bits := flags(r, 3)
		f.Proof, f.Else = bits&1 != 0, bits&2 != 0
		return f
	case TypeBlobEnd:
		return BlobEnd{r.num(1 << 62)}
	}
	return parseSwarmFrame(kind, r)
}

func parseCounted(kind byte, r *reader) Frame {
	switch kind {
	case TypeSymbols:
		return parseSymbols(r)
	case TypeOffer:
		return parseOffer(r)
	case TypeBundle:
		h := parseTransfer(r)
		h.Size = int(r.num(bundle.MaxPayload))
		f := Bundle{Head: h, Body: r.bytes(h.Size)}
		if !r.bad {
			f.PayloadHash = sha256.Sum256(f.Body)
			f.ID = bundle.HashOf(f.Header.Raw(), f.PayloadHash).ID()
			f.Blob = Descriptor(f.Header, f.Body)
		}
		return f
	case TypeBegin:
		f := Begin{Head: parseTransfer(r)}
		f.PayloadHash, f.Size = r.root(), int(r.num(bundle.MaxPayload))
		f.Offset = int(r.num(uint64(f.Size)))
		f.Body = body(r, f.Size-f.Offset)
		f.ID = bundle.HashOf(f.Header.Raw(), f.PayloadHash).ID()
		return f
	case TypeData:
		f := Data{Num: r.num(1 << 62), Offset: int(r.num(bundle.MaxPayload))}
		f.Body = body(r, bundle.MaxPayload-f.Offset)
		return f
	case TypePurge:
		return parsePurge(r)
	case TypeProof:
		f := Proof{Pull: r.num(1 << 62), Group: int(r.num(blob.MaxLeaves))}
		f.Body = body(r, blob.MaxProof)
		return f
	case TypeLeaf:
		f := Leaf{Pull: r.num(1 << 62), Leaf: int(r.num(blob.MaxLeaves)), Offset: int(r.num(blob.LeafSize))}
		f.Body = body(r, blob.LeafSize-f.Offset)
		return f
	}
	return nil
}

func scope(r *reader) routing.Scope {
	s := routing.Scope(r.u8())
	if s >= routing.Scopes {
		r.bad = true
		return 0
	}
	return s
}

func flags(r *reader, known byte) byte {
	v := r.u8()
	if v&^known != 0 {
		r.bad = true
	}
	return v
}

func tag(r *reader) (t [8]byte) {
	copy(t[:], r.bytes(8))
	return t
}

// body takes the rest, which must not be empty nor longer than limit.
func body(r *reader, limit int) []byte {
	b := r.rest()
	if len(b) == 0 || len(b) > limit {
		r.bad = true
	}
	return b
}

// parseState ignores what follows the last field it knows: a later version
// may append fields.
func parseState(r *reader) Frame {
	f := State{Min: r.u8(), Max: r.u8()}
	f.Heads = r.part(MaxHeads)
	f.Features, f.Generation = r.num(1<<64-1), r.num(1<<32)
	copy(f.Epoch[:], r.bytes(8))
	f.Seq = r.num(1 << 62)
	copy(f.KnownEpoch[:], r.bytes(8))
	f.KnownSeq, f.KnownSpray = r.num(1<<62), r.num(1<<62)
	f.Root = r.id()
	f.FreeKiB, f.AckEvery = r.num(1<<62), r.num(1<<20)
	if f.Features&FeatureGeneration != 0 {
		f.Mark = r.u32()
	}
	if f.Features&FeatureRecall != 0 {
		f.KnownTags = r.u32()
	}
	r.rest()
	return f
}

func parseTags(r *reader) Frame {
	fl := flags(r, 7)
	f := Tags{Replace: fl&1 != 0, All: fl&2 != 0, Archive: fl&4 != 0}
	f.Add, f.Remove = tagSet(r), tagSet(r)
	return f
}

func tagSet(r *reader) []uint32 {
	n := int(r.num(reconcile.MaxRice))
	part := r.part(len(r.data))
	if r.bad {
		return nil
	}
	set, err := reconcile.ParseRice(part, n)
	if err != nil {
		r.bad = true
	}
	return set
}

// maxAckTime is 34 years in milliseconds, so that it fits a time.Duration.
const maxAckTime = 1 << 40

func parseAck(r *reader, at uint64) Frame {
	f := Ack{At: at, Got: r.num(1 << 62)}
	next := uint64(0)
	for len(r.data) > 0 && !r.bad {
		run := AckRun{First: next + r.num(1<<61), Count: r.num(1 << 20), Code: Code(r.u8())}
		next = run.First + run.Count
		f.Runs = append(f.Runs, run)
		if len(f.Runs) > MaxRuns || run.Count == 0 || next > 1<<62 {
			r.bad = true
		}
	}
	return f
}

func parsePartial(r *reader) Frame {
	var f Partial
	for len(r.data) > 0 && !r.bad && len(f.Items) < MaxPartials {
		f.Items = append(f.Items, PartialItem{ID: r.id(), Have: int(r.num(bundle.MaxPayload))})
	}
	return f
}

func parseSymbols(r *reader) Frame {
	f := Symbols{Scope: scope(r), Start: int(r.num(reconcile.MaxSymbols)), Total: r.num(1 << 32)}
	if r.bad {
		return f
	}
	var err error
	if f.Symbols, err = reconcile.ParseSymbols(r.rest(), f.Start, f.Total); err != nil || len(f.Symbols) > MaxBatch {
		r.bad = true
	}
	return f
}

func parseOffer(r *reader) Frame {
	f := Offer{Num: r.num(1 << 62)}
	fl := flags(r, 15)
	f.Last, f.Spray, f.List = fl&2 != 0, fl&4 != 0, fl&8 != 0
	f.Scope, f.Upto = scope(r), r.num(1<<62)
	if fl&1 == 0 {
		f.Shorts = r.words(MaxBatch)
		return f
	}
	for len(r.data) > 0 && !r.bad && len(f.IDs) < MaxBatch {
		f.IDs = append(f.IDs, r.id())
	}
	if len(f.IDs) == 0 {
		r.bad = true
	}
	return f
}

func parseTransfer(r *reader) (h Head) {
	h.Num = r.num(1 << 62)
	hop, header := r.part(bundle.MaxHop), r.part(bundle.MaxHeader)
	if r.bad {
		return h
	}
	var err error
	if h.Hop, err = bundle.ParseHop(hop); err != nil {
		r.bad = true
		return h
	}
	if h.Header, err = bundle.ParseHeader(header); err != nil {
		r.bad = true
	}
	return h
}

func parsePurge(r *reader) Frame {
	f := Purge{Num: r.num(1 << 62)}
	if r.bad {
		return f
	}
	var err error
	if f.Record, err = bundle.ParsePurgeRecord(r.rest()); err != nil {
		r.bad = true
		return f
	}
	f.ID, f.Valid = f.Record.ID(), f.Record.Valid()
	return f
}

// Descriptor reads the payload of a blob bundle; nil for any other bundle and
// for one whose leaves cannot be asked for.
func Descriptor(h bundle.Header, payload []byte) *blob.Descriptor {
	if h.Kind != bundle.KindBlob {
		return nil
	}
	d, err := blob.ParseDescriptor(payload)
	if err != nil {
		return nil
	}
	return &d
}
