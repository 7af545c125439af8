package envelope

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/internal/textmodel"
	"outrider/mesh/identity"
)

// The first byte of compact fields. Its top two bits are the form of the body.
const (
	flagHops    = 3
	flagUnsure  = 1 << 2
	flagSigned  = 1 << 3
	flagPadded  = 1 << 4
	flagOptions = 1 << 5

	bodyMask     = 3 << 6
	bodyOpaque   = 0 << 6
	bodyText     = 1 << 6
	bodyModelled = 2 << 6
)

// Options are the fields that most messages lack, in their order on the wire.
const (
	optAfter = 1 << iota
	optAsk
	optPublic
	optReply
	optMentions
	optClientID
	optBeside
	optAhead
	optBurn
	optAgain
	optUnknown
)

const (
	// Fields are padded to minCompactFields, so that short answers look alike, and then in steps.
	minCompactFields = 18
	compactStep      = 8
	// maxCompactBody is where the saving stops to matter.
	maxCompactBody = textmodel.MaxText
)

// spanUnits are those in which a time span travels.
var spanUnits = [4]time.Duration{time.Second, time.Minute, time.Hour, 24 * time.Hour}

func fitsCompact(in Inner) bool {
	return len(in.Body)+len(in.Beside) <= maxCompactBody && len(in.Parents) == 0 && in.Head == RevocationHead{} && in.FirstHops <= flagHops &&
		min(in.TTL, in.Burn) >= 0 && max(in.TTL, in.Burn)/time.Second <= maxSeconds
}

func appendSpan(b []byte, d time.Duration) []byte {
	unit := len(spanUnits) - 1
	for d.Truncate(time.Second)%spanUnits[unit] != 0 {
		unit--
	}
	return binary.AppendUvarint(b, uint64(d/spanUnits[unit])<<2|uint64(unit))
}

func counted(b []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(b))), b...) }

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// usualAfter is the value of field 12 that takes no option.
func usualAfter(flags byte) uint64 { return uint64(flagIf(flags&bodyMask != bodyOpaque, 1)) }

func (r roster) slotOfUser(u identity.UserID) int {
	return slices.IndexFunc(r, func(m Member) bool { return m.User == u })
}

// compactText takes a text apart. ok is false if a reader could not put the same body together.
func (e *epoch) compactText(in Inner) (t content.Text, ok bool) {
	if in.Type != typeText {
		return t, false
	}
	t, err := content.ParseText(in.Body)
	t.Verify = content.Verification{} // it has no option
	again, _ := t.Encode()
	if err != nil || !bytes.Equal(again, in.Body) || t.Reply != nil && e.roster.slot(t.Reply.Device) < 0 ||
		slices.ContainsFunc(t.Mentions, func(u identity.UserID) bool { return e.roster.slotOfUser(u) < 0 }) {
		return content.Text{}, false
	}
	return t, true
}

// encodeCompact makes the fields of a message for which fitsCompact holds.
func (e *epoch) encodeCompact(in Inner, form Form) []byte {
	flags := byte(bodyOpaque)
	body := append(binary.AppendUvarint(nil, uint64(in.Type)), in.Body...)
	t, isText := e.compactText(in)
	if isText {
		flags, body = bodyModelled, textmodel.Compress(t.Text)
		if len(body) >= len(t.Text) {
			flags, body = bodyText, []byte(t.Text)
		}
	}
	options := e.encodeOptions(in, t, flags)
	flags |= in.FirstHops | flagIf(in.Unsure, flagUnsure) | flagIf(form != FormUnsigned, flagSigned) | flagIf(options != nil, flagOptions)
	b := slices.Concat(appendSpan(binary.AppendVarint([]byte{flags}, int64(in.Sent-e.op.Sent)), in.TTL), options, body)
	n := minCompactFields - len(b)
	if n < 0 {
		n &= compactStep - 1
	}
	b[0] |= flagIf(n > 0, flagPadded)
	return append(b, bytes.Repeat([]byte{byte(n)}, n)...)
}

// encodeOptions returns nil if there are none.
func (e *epoch) encodeOptions(in Inner, t content.Text, flags byte) []byte {
	var present uint64
	var values []byte
	add := func(option uint64, set bool, value []byte) {
		if set {
			present |= option
			values = append(values, value...)
		}
	}
	var reply, mentions []byte
	if r := t.Reply; r != nil {
		reply = binary.AppendVarint(binary.AppendUvarint(nil, uint64(e.roster.slot(r.Device))), int64(in.Sent)-r.Sent)
	}
	for _, u := range t.Mentions {
		mentions = binary.AppendUvarint(mentions, uint64(e.roster.slotOfUser(u)))
	}
	add(optAfter, afterOf(in) != usualAfter(flags), binary.AppendUvarint(nil, afterOf(in)))
	add(optAsk, t.Ask, nil)
	add(optPublic, t.Public, nil)
	add(optReply, reply != nil, reply)
	add(optMentions, mentions != nil, append([]byte{byte(len(t.Mentions))}, mentions...))
	add(optClientID, t.ClientID != "", counted([]byte(t.ClientID)))
	add(optBeside, len(in.Beside) > 0, counted(in.Beside))
	add(optAhead, in.Ahead != 0, binary.AppendUvarint(nil, in.Ahead))
	add(optBurn, in.Burn >= time.Second, appendSpan(nil, in.Burn))
	add(optAgain, t.Again != 0, binary.AppendVarint(nil, int64(in.Sent)-t.Again))
	if present == 0 {
		return nil
	}
	return append(binary.AppendUvarint(nil, present), values...)
}

// A fieldReader returns zeros for what is missing or out of bounds, and remembers that.
type fieldReader struct {
	rest []byte
	bad  bool
}

func (r *fieldReader) upTo(limit uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > limit {
		r.bad = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *fieldReader) number() uint64 { return r.upTo(math.MaxUint64) }

func (r *fieldReader) signed() int64 {
	v := r.number()
	return int64(v>>1) ^ -int64(v&1)
}

func (r *fieldReader) span() time.Duration {
	v := r.upTo(maxSeconds<<2 | 3)
	seconds := v >> 2 * uint64(spanUnits[v&3]/time.Second)
	r.bad = r.bad || seconds > maxSeconds
	return time.Duration(seconds) * time.Second
}

func (r *fieldReader) counted() (b []byte) {
	if n := r.number(); n > uint64(len(r.rest)) {
		r.bad = true
	} else if n > 0 {
		b, r.rest = r.rest[:n:n], r.rest[n:]
	}
	return b
}

func (r *fieldReader) member(of roster) Member { return of[r.upTo(uint64(len(of)-1))] }

// parseCompact undoes encodeCompact.
func (e *epoch) parseCompact(fields []byte) (Inner, error) {
	if len(fields) < minCompactFields || len(fields) > MaxBody {
		return Inner{}, malformed("compact message: length")
	}
	flags := fields[0]
	r := &fieldReader{rest: fields[1:]}
	ok := true
	if n := fields[len(fields)-1]; flags&flagPadded != 0 {
		if r.rest, ok = bytes.CutSuffix(r.rest, bytes.Repeat([]byte{n}, int(n))); !ok || n == 0 {
			return Inner{}, malformed("compact message: padding")
		}
	}
	in := Inner{Type: typeText, FirstHops: flags & flagHops, Unsure: flags&flagUnsure != 0, Sent: e.op.Sent + uint64(r.signed()), TTL: r.span()}
	var options uint64
	if flags&flagOptions != 0 {
		options = r.number()
	}
	if options >= optUnknown || flags&bodyMask > bodyModelled {
		return Inner{}, fmt.Errorf("envelope: compact message: %w", ErrUnsupported)
	}
	t := e.parseOptions(r, options, usualAfter(flags), &in)
	var err error
	if flags&bodyMask == bodyOpaque {
		in.Type = Type(r.number())
		in.Body = r.rest
	} else {
		t.Text = string(r.rest)
		if flags&bodyMask == bodyModelled {
			t.Text, ok = textmodel.Decompress(r.rest)
		}
		in.Body, err = t.Encode()
	}
	if r.bad || !ok || err != nil {
		return Inner{}, malformed("compact message")
	}
	return in, nil
}

// parseOptions fills in those of the message, and returns those of its text.
func (e *epoch) parseOptions(r *fieldReader, options, after uint64, in *Inner) content.Text {
	t := content.Text{Ask: options&optAsk != 0, Public: options&optPublic != 0}
	if options&optAfter != 0 {
		after = r.number()
	}
	if options&optReply != 0 {
		t.Reply = &content.MessageName{Device: r.member(e.roster).Device, Sent: int64(in.Sent) - r.signed()}
	}
	if options&optMentions != 0 {
		for range r.upTo(content.MaxMentions) {
			t.Mentions = append(t.Mentions, r.member(e.roster).User)
		}
	}
	if options&optClientID != 0 {
		t.ClientID = string(r.counted())
	}
	if options&optBeside != 0 {
		in.Beside = r.counted()
	}
	if options&optAhead != 0 {
		in.Ahead = r.number()
	}
	if options&optBurn != 0 {
		in.Burn = r.span()
	}
	if options&optAgain != 0 {
		t.Again = int64(in.Sent) - r.signed()
	}
	in.Moment = momentOf(*in, after)
	return t
}
