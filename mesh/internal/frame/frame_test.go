package frame

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

var update = flag.Bool("update", false, "write testdata/vectors from the code")

func testHeader() bundle.Header {
	tag := identity.Tag{1, 2, 3, 4, 5, 6, 7, 8}
	h, err := bundle.Header{
		Version: 1, Tag: tag, Precedence: bundle.Priority, Lifetime: time.Hour, Commitment: bundle.PurgeKey{9}.Commit(tag), Kind: bundle.KindMessage,
	}.Encode()
	if err != nil {
		panic(err)
	}
	return h
}

// A sample is a frame of a type, as it goes over a link.
type sample struct {
	name  string
	frame Frame
	body  []byte
}

// samples has at least one frame of every type. Their wire forms are the
// vectors.
func samples() []sample {
	h := testHeader()
	hop := bundle.Hop{Age: 77, Count: 2, Budget: 4}
	payload := []byte("thirty-two bytes of ciphertext..")
	b := bundle.Bundle{Hop: hop, Header: h, Payload: payload}
	head := Head{Num: 5, Hop: hop, Header: h, Size: len(payload)}
	record := bundle.NewPurgeRecord(b, bundle.PurgeKey{9})
	record.Hop.Count = 0 // as the published frame has it
	root := blob.Root{0xaa, 0xbb}
	list := []sample{
		{"state", State{
			Min: 1, Max: 1, Heads: []byte{1, 2}, Features: 0, Generation: 1, Epoch: [8]byte{1}, Seq: 300, KnownEpoch: [8]byte{2},
			KnownSeq: 7, KnownSpray: 8, Root: [16]byte{3}, FreeKiB: 1 << 18, AckEvery: 8,
		}, nil},
		{"state-generation", State{Min: 1, Max: 1, Heads: []byte{}, Features: FeatureGeneration, Generation: 2, AckEvery: 1, Mark: 0x01020304}, nil},
		{"generation", Generation{Generation: 2, Mark: 0x01020304, Seq: 301, Root: [16]byte{4}, FreeKiB: 9, Coming: []uint64{1, 1 << 63}}, nil},
		{"sync", Sync{Seq: 301, Root: [16]byte{4}, FreeKiB: 0}, nil},
		{"tags-all", Tags{Replace: true, Add: []uint32{5, 500, 1 << 31}, Remove: []uint32{}}, nil},
		{"tags-change", Tags{Add: []uint32{1 << 30}, Remove: []uint32{5}}, nil},
		{"tags-archive", Tags{Archive: true, Add: []uint32{5}, Remove: []uint32{}}, nil},
		{"tags-everything", Tags{Replace: true, All: true, Add: []uint32{}, Remove: []uint32{}}, nil},
		{"scopes", Scopes{[5]reconcile.Fingerprint{{Count: 1, Sum: 2}, {}, {Count: 300, Sum: 1 << 63}}}, nil},
		{"differ", Differ{Mask: 0b101}, nil},
		{"ask", Ask{Scope: routing.FloodRoutine, Start: 16, Count: 8}, nil},
		{"want", Want{Scope: routing.Control, Last: true, Shorts: []uint64{1, 1 << 63}}, nil},
		{"want-nothing", Want{Scope: routing.FloodFlash, Last: true, Shorts: []uint64{}}, nil},
		{"list", List{Scope: routing.FloodPriority}, nil},
		{"pick", Pick{Num: 9, Bits: []byte{0b101, 1}}, nil},
		{"gone", Gone{Shorts: []uint64{42}}, nil},
		{"ack", Ack{Got: 12, Runs: []AckRun{{First: 3, Count: 4, Code: CodeDurable}, {First: 8, Count: 1, Code: CodeNoSpace}}}, nil},
		{"ack-credit", Ack{Got: 13}, nil},
		{"ack-timed", Ack{At: 1500, Got: 13, Runs: []AckRun{{First: 3, Count: 1}}}, nil},
		{"abort", Abort{Num: 6}, nil},
		{"partial", Partial{Items: []PartialItem{{ID: bundle.ID{7}, Have: 1024}}}, nil},
		{"query", Query{Query: 1 << 60, Tag: h.Tag, Hops: 16}, nil},
		{"path", Path{Query: 1 << 60, Tag: h.Tag, Hops: 3}, nil},
		{"blobask", BlobAsk{Roots: []blob.Root{root}}, nil},
		{"blobhave", BlobHave{Root: root, Length: 40000, Stretch: []byte{1, 0, 0, 2}}, nil},
		{"blobwant", BlobWant{Pull: 2, Root: root, First: 1, Count: 2, Offset: 512, Proof: true}, nil},
		{"blobend", BlobEnd{Pull: 2}, nil},
		{"level", Level{Seq: 302, Root: [8]byte{4}}, nil},
		{"sums", Sums{From: 6, Sums: []uint64{1, 1 << 63}}, nil},
		{"sums-asked-for", Sums{From: 6, Sums: []uint64{}}, nil},
		{"several", Several{Frames: [][]byte{{TypeAbort, 6}, {TypeList, 3}}}, nil},
		{"leads-ask", Leads{Ask: true, Items: []LeadItem{{Tag: 5, Lead: 0}, {Tag: 1 << 31, Lead: 76}}}, nil},
		{"leads", Leads{Items: []LeadItem{{Tag: 5, Lead: routing.Linked}}}, nil},
		{"carry-invite", Carry{ID: bundle.ID{7}, Word: CarryInvite}, nil},
		{"carry-here", Carry{ID: bundle.ID{7}, Word: CarryHere}, nil},
		{"carry", Carry{ID: bundle.ID{7}, Word: 3}, nil},
		{"symbols", Symbols{Scope: routing.FloodRoutine, Start: 2, Total: 10, Symbols: []reconcile.Symbol{{Sum: 5, Count: 4, Check: 6}}}, nil},
		{"offer", Offer{Num: 1, Scope: routing.FloodRoutine, Shorts: []uint64{3, 4}}, nil},
		{"offer-list", Offer{Num: 2, List: true, Last: true, Scope: routing.Control, Shorts: []uint64{}}, nil},
		{"offer-spray", Offer{Num: 3, Spray: true, Last: true, Upto: 99, Shorts: []uint64{5}}, nil},
		{"offer-ids", Offer{Num: 4, IDs: []bundle.ID{{1}, {2}}}, nil},
		{"data", Data{Num: 5, Offset: 16}, payload[16:]},
		{"proof", Proof{Pull: 2, Group: 0}, bytes.Repeat([]byte{1}, 66)},
		{"leaf", Leaf{Pull: 2, Leaf: 1, Offset: 512}, payload},
	}
	head.PayloadHash = record.PayloadHash
	list = append(list,
		sample{"bundle", nil, append(AppendTransfer(nil, false, head, 0), payload...)},
		sample{"begin", nil, append(AppendTransfer(nil, true, head, 8), payload[8:16]...)},
		sample{"purge", nil, record.Append(AppendNum([]byte{TypePurge}, 6))},
		sample{"state-recall", State{Min: 1, Max: 1, Heads: []byte{}, Features: FeatureGeneration | FeatureRecall, Generation: 2, AckEvery: 1, Mark: 0x01020304, KnownTags: 0x05060708}, nil},
		sample{"blobwant-else", BlobWant{Pull: 2, Root: root, First: 32, Count: 32, Else: true}, nil},
		sample{"blobelse", BlobElse{Pull: 2, Takers: []swarm.Name{{1}, {2}}}, nil},
		sample{"blobstop", BlobStop{Pull: 2}, nil},
		sample{"blobfull", BlobFull{root, 40_000_000, true}, nil},
		sample{"blobrule", BlobRule{root, Schedule{Way: steer.NotOverRadio, Held: true}}, nil},
		sample{"early", Early{1, 300, []byte("leaf")}, nil},
		sample{"earlywant", EarlyWant{1, 512}, nil},
		sample{"earlyend", EarlyEnd{1, blob.Descriptor{Root: root, Length: 1 << 30}, []byte("proof")}, nil},
	)
	return list
}

func (s sample) wire() []byte {
	if s.frame == nil {
		return s.body
	}
	return append(Append(nil, s.frame), s.body...)
}

func TestEveryFrameTypeHasASample(t *testing.T) {
	seen := map[byte]bool{}
	for _, s := range samples() {
		seen[s.wire()[0]] = true
	}
	for kind, name := range names {
		if !seen[kind] {
			t.Errorf("no sample of %s", name)
		}
	}
}

func TestFramesRoundTrip(t *testing.T) {
	for _, s := range samples() {
		wire := s.wire()
		f, err := Parse(wire)
		if err != nil {
			t.Errorf("%s does not parse: %v", s.name, err)
			continue
		}
		if !bytes.Equal(rewrite(f), wire) {
			t.Errorf("%s: %x became %x", s.name, wire, rewrite(f))
		}
		if s.frame != nil && s.body == nil && !reflect.DeepEqual(f, s.frame) {
			t.Errorf("%s: %+v became %+v", s.name, s.frame, f)
		}
		for n := range wire {
			if _, err := Parse(wire[:n]); err == nil && !cuttable(wire[0]) && n > 0 {
				t.Errorf("%s parses when cut to %d of %d bytes", s.name, n, len(wire))
			}
		}
		if _, err := Parse(append(slices.Clone(wire), 0)); err == nil && !openEnded(wire[0]) {
			t.Errorf("%s parses with a byte too many", s.name)
		}
	}
}

// cuttable frames end in a list or in payload, so that a shorter one may be
// whole as well; the link delivers frames whole or not at all.
func cuttable(kind byte) bool {
	switch kind {
	case TypeGeneration, TypeWant, TypeGone, TypePick, TypeOffer, TypeAck, TypeTimedAck, TypePartial, TypeLeads, TypeBlobAsk, TypeBlobHave, TypeData, TypeLeaf, TypeProof, TypeBegin, TypeSymbols, TypeSums, TypeSeveral, TypeEarly:
		return true
	}
	return false
}

// openEnded frames may be longer than this version writes them.
func openEnded(kind byte) bool {
	switch kind {
	case TypeState, TypePick, TypeBlobHave, TypeData, TypeLeaf, TypeProof, TypeBegin, TypeEarly:
		return true
	}
	return false
}

// rewrite makes the wire form of a parsed frame again.
func rewrite(f Frame) []byte {
	switch f := f.(type) {
	case Bundle:
		return append(AppendTransfer(nil, false, f.Head, 0), f.Body...)
	case Begin:
		return append(AppendTransfer(nil, true, f.Head, f.Offset), f.Body...)
	case Purge:
		return f.Record.Append(AppendNum([]byte{TypePurge}, f.Num))
	}
	return append(Append(nil, f), Body(f)...)
}

func TestFrameLimitsOnePast(t *testing.T) {
	words := func(n int) []uint64 { return make([]uint64, n) }
	for _, c := range []struct {
		name     string
		fits, no Frame
	}{
		{"generation", Generation{Coming: words(MaxBatch)}, Generation{Coming: words(MaxBatch + 1)}},
		{"want", Want{Shorts: words(MaxShorts)}, Want{Shorts: words(MaxShorts + 1)}},
		{"gone", Gone{Shorts: words(MaxShorts)}, Gone{Shorts: words(MaxShorts + 1)}},
		{"offer", Offer{Shorts: words(MaxBatch)}, Offer{Shorts: words(MaxBatch + 1)}},
		{"offer ids", Offer{IDs: make([]bundle.ID, MaxBatch)}, Offer{IDs: make([]bundle.ID, MaxBatch+1)}},
		{"symbols", Symbols{Symbols: make([]reconcile.Symbol, MaxBatch)}, Symbols{Symbols: make([]reconcile.Symbol, MaxBatch+1)}},
		{"heads", State{Heads: make([]byte, MaxHeads)}, State{Heads: make([]byte, MaxHeads+1)}},
		{"partials", Partial{Items: make([]PartialItem, MaxPartials)}, Partial{Items: make([]PartialItem, MaxPartials+1)}},
		{"leads", Leads{Items: make([]LeadItem, maxLeads)}, Leads{Items: make([]LeadItem, maxLeads+1)}},
		{"roots", BlobAsk{Roots: make([]blob.Root, MaxRoots)}, BlobAsk{Roots: make([]blob.Root, MaxRoots+1)}},
		{"stretch", BlobHave{Stretch: make([]byte, MaxStretch)}, BlobHave{Stretch: make([]byte, MaxStretch+1)}},
		{"pick", Pick{Bits: make([]byte, MaxBatch/8)}, Pick{Bits: make([]byte, MaxBatch/8+1)}},
		{"runs", Ack{Runs: manyRuns(MaxRuns)}, Ack{Runs: manyRuns(MaxRuns + 1)}},
		{"count", BlobWant{Count: blob.GroupLeaves}, BlobWant{Count: blob.GroupLeaves + 1}},
	} {
		if _, err := Parse(Append(nil, c.fits)); err != nil {
			t.Errorf("%s at its limit: %v", c.name, err)
		}
		if _, err := Parse(Append(nil, c.no)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s one past its limit: %v", c.name, err)
		}
	}
	if _, err := Parse(nil); !errors.Is(err, ErrMalformed) {
		t.Errorf("an empty frame: %v", err)
	}
	huge := AppendNum([]byte{TypeBundle, 1, 3, 0x83, 0, 0, 0}, 4<<30)[:9]
	if _, err := Parse(huge); !errors.Is(err, ErrMalformed) {
		t.Errorf("a header of 4 GiB: %v", err)
	}
}

func manyRuns(n int) (runs []AckRun) {
	for i := range n {
		runs = append(runs, AckRun{First: uint64(2 * i), Count: 1})
	}
	return runs
}

type frameVector struct {
	Name string `json:"name"`
	Type string `json:"type,omitempty"`
	Wire string `json:"wire"`
}

// TestFrameVectors holds the wire to what was published.
func TestFrameVectors(t *testing.T) {
	const path = "../../testdata/vectors/frames.json"
	var list struct {
		Good []frameVector `json:"good"`
		Bad  []frameVector `json:"malformed"`
	}
	for _, s := range samples() {
		list.Good = append(list.Good, frameVector{s.name, Name(s.wire()[0]), hex.EncodeToString(s.wire())})
	}
	for name, wire := range map[string]string{
		"empty": "", "sync-cut": "020104", "differ-unknown-scope": "0fff", "ask-scope-out-of-range": "05051008",
		"number-not-shortest": "0b8600", "want-not-whole-ids": "06010101", "ack-empty-run": "0a0c030000",
		"tags-unknown-flag": "0308000100000100", "data-without-bytes": "440510", "sums-too-many": "171f00000000000000010000000000000002", "several-in-several": "1803180106", "bundle-header-cut": "42050383000000ff",
	} {
		list.Bad = append(list.Bad, frameVector{Name: name, Wire: wire})
	}
	slices.SortFunc(list.Bad, func(a, b frameVector) int { return bytes.Compare([]byte(a.Name), []byte(b.Name)) })
	for _, v := range list.Bad {
		raw, err := hex.DecodeString(v.Wire)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Parse(raw); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s parses: %v", v.Name, err)
		}
	}
	want, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	if *update {
		if err := os.MkdirAll("../../testdata/vectors", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Fatal("the code no longer makes the published frames; peers would not understand it")
	}
}

// fuzzFrames checks, for all types with the given ones as seeds, that a frame
// round-trips or is ErrMalformed.
func fuzzFrames(f *testing.F, kinds ...byte) {
	for _, s := range samples() {
		if slices.Contains(kinds, s.wire()[0]) {
			f.Add(s.wire()[1:], s.wire()[0])
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, kind byte) {
		if !slices.Contains(kinds, kind) {
			kind = kinds[int(kind)%len(kinds)]
		}
		raw := append([]byte{kind}, data...)
		frame, err := Parse(raw)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatal(err)
			}
			return
		}
		if len(Body(frame)) > maxData {
			t.Fatalf("%d bytes of payload", len(Body(frame)))
		}
		again, err := Parse(rewrite(frame))
		if err != nil {
			t.Fatalf("%s does not parse again: %v", Name(kind), err)
		}
		if !bytes.Equal(rewrite(again), rewrite(frame)) {
			t.Fatalf("%s does not round-trip", Name(kind))
		}
		Describe(frame)
	})
}

func FuzzStateFrames(f *testing.F) {
	fuzzFrames(f, TypeState, TypeGeneration, TypeSync, TypeTags, TypeQuery, TypePath, TypePartial)
}

func FuzzSetFrames(f *testing.F) {
	fuzzFrames(f, TypeScopes, TypeDiffer, TypeAsk, TypeWant, TypeList, TypePick, TypeGone, TypeSymbols, TypeOffer, TypeLevel, TypeSums, TypeSeveral)
}

func FuzzTransferFrames(f *testing.F) {
	fuzzFrames(f, TypeBundle, TypeBegin, TypeData, TypeAbort, TypePurge, TypeAck, TypeTimedAck)
}

func FuzzBlobFrames(f *testing.F) {
	fuzzFrames(f, TypeBlobAsk, TypeBlobHave, TypeBlobWant, TypeBlobEnd, TypeProof, TypeLeaf, TypeLeads, TypeCarry)
}
