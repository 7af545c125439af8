package kv

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/dgraph-io/badger/v4/y"
)

// This file parses and repairs Badger's write-ahead log, which backs a memory table. A log is a
// header of 20 bytes, then entries, then zeros. Sizes are in bytes:
//
//	entry: meta 1, user meta 1, lengths of key and value and expiry as varints, key, value, CRC-32C 4
//
// The entries of a transaction have bitTxn set, and their keys end in its number. An entry with
// bitFin, whose value is that number in decimal, commits the transaction. Each transaction is
// synced before the next is written.
const (
	logHeader = 20
	bitDelete = 1 << 0
	bitTxn    = 1 << 6
	bitFin    = 1 << 7
	finKey    = "!badger!txn"
)

// A logEntry describes an intact entry of a log.
type logEntry struct {
	from, to int    // its byte range in the log
	txn      uint64 // transaction number
	fin      bool   // the entry commits the transaction
}

// parseEntry parses the entry at the start of b. It returns false if there is none or its CRC
// is wrong.
func parseEntry(b []byte) (e logEntry, ok bool) {
	body, ok := entryBody(b)
	if !ok || crcOf(b[:body]) != binary.BigEndian.Uint32(b[body:]) {
		return e, false
	}
	return decodeEntry(b, body)
}

// entryBody returns the length, without the CRC, of the entry at the start of b. It reports
// false if the header is implausible or b is too short.
func entryBody(b []byte) (int, bool) {
	if len(b) < 2 || b[0]&^(bitDelete|bitTxn|bitFin) != 0 || b[0]&(bitTxn|bitFin) == 0 || b[1] != 0 {
		return 0, false
	}
	at := 2
	var n [3]uint64 // key length, value length, expiry
	for i := range n {
		v, used := binary.Uvarint(b[at:])
		if used <= 0 {
			return 0, false
		}
		n[i] = v
		at += used
	}
	if n[0] <= 8 || n[0] > MaxKey+8 || n[1] > MaxValue || n[2] != 0 {
		return 0, false
	}
	at += int(n[0] + n[1])
	return at, at+4 <= len(b)
}

// splitEntry returns the key and value of an entry, which is given without its CRC.
func splitEntry(b []byte) (key, value []byte) {
	at := 2
	klen, n := binary.Uvarint(b[at:])
	at += n
	_, n = binary.Uvarint(b[at:])
	at += n
	_, n = binary.Uvarint(b[at:])
	at += n
	return b[at : at+int(klen)], b[at+int(klen):]
}

// walkLog visits the entries of a log that salvageLog has returned.
func walkLog(raw []byte, visit func(key []byte, v y.ValueStruct)) {
	for b := raw[min(logHeader, len(raw)):]; ; {
		body, ok := entryBody(b)
		if !ok {
			return
		}
		key, value := splitEntry(b[:body])
		visit(key, y.ValueStruct{Meta: b[0], Value: value})
		b = b[body+4:]
	}
}

// decodeEntry decodes an entry whose CRC is correct. bodyLen is its length without the CRC.
func decodeEntry(b []byte, bodyLen int) (e logEntry, ok bool) {
	key, value := splitEntry(b[:bodyLen])
	// Badger writes a version as its complement, so that the newest comes first.
	e = logEntry{to: bodyLen + 4, txn: ^binary.BigEndian.Uint64(key[len(key)-8:]), fin: b[0]&bitFin != 0}
	if e.fin {
		committed, err := strconv.ParseUint(string(value), 10, 64)
		return e, err == nil && committed == e.txn
	}
	return e, true
}

// repairEntry corrects a single changed byte in the entry at the start of b, and reports
// whether it succeeded. It tries the header first, because a wrong length hides where the CRC
// is.
func repairEntry(b []byte) bool {
	intact := func() bool {
		_, ok := parseEntry(b)
		return ok
	}
	if repairByTrial(b[:min(len(b), 6)], intact) {
		return true
	}
	body, ok := entryBody(b)
	if !ok {
		return false
	}
	old := bytes.Clone(b[:body+4])
	if (repairStoredCRC(b[:body], b[body:body+4]) || repairByCRC(b[:body], binary.BigEndian.Uint32(b[body:]))) && intact() {
		return true
	}
	copy(b, old)
	return false
}

// A logState describes the damage found in a log.
type logState struct {
	repaired int  // number of corrections
	lost     bool // entries are missing from the middle
	torn     bool // a power cut left the last transaction incomplete; it was never acknowledged
}

// salvageLog repairs a log in place as far as possible. It returns the log without its
// unreadable entries and trailing zeros.
func salvageLog(raw []byte) (out []byte, s logState) {
	if len(raw) < logHeader {
		return nil, logState{}
	}
	if binary.BigEndian.Uint64(raw) != 0 { // the ID of the encryption key, which is always 0
		clear(raw[:8])
		s.repaired++
	}
	var list []logEntry
	gaps := map[int]bool{} // something is missing before list[i]
	for at := logHeader; at < len(raw); {
		e, ok := parseEntry(raw[at:])
		if !ok && !looksLikeLogEnd(raw[at:]) && repairEntry(raw[at:]) {
			s.repaired++
			e, ok = parseEntry(raw[at:])
		}
		if !ok {
			next := nextEntry(raw, at+1)
			if next < 0 {
				break
			}
			gaps[len(list)] = true
			at = next
			continue
		}
		e.from, e.to = at, at+e.to
		list = append(list, e)
		at = e.to
	}
	return s.rewrite(raw, list, gaps)
}

// looksLikeLogEnd reports whether b starts with the zeros that Badger takes for the end of a log.
func looksLikeLogEnd(b []byte) bool {
	for _, c := range b[:min(len(b), 22)] {
		if c != 0 {
			return false
		}
	}
	return true
}

// nextEntry returns the offset of the first intact entry at or after the given offset, or -1.
func nextEntry(raw []byte, offset int) int {
	for ; offset < len(raw); offset++ {
		if raw[offset] == 0 {
			continue
		}
		if _, ok := parseEntry(raw[offset:]); ok {
			return offset
		}
	}
	return -1
}

// rewrite classifies the gaps between the intact entries in list, and returns the log to keep.
// Only the last transaction can have been written without a sync. A gap in that transaction is
// therefore a torn write, and the whole transaction is dropped. Any other gap is lost data.
func (s logState) rewrite(raw []byte, list []logEntry, gaps map[int]bool) ([]byte, logState) {
	first := len(list) // index of the last transaction's first entry
	for first > 0 && list[first-1].txn == list[len(list)-1].txn {
		first--
	}
	committed := len(list) > 0 && list[len(list)-1].fin
	for i := range gaps {
		if i > first || i == first && first > 0 && list[first-1].fin || i == 0 && first == 0 {
			committed = false
		} else {
			s.lost = true
		}
	}
	if !committed && first < len(list) {
		s.torn = true
		list = list[:first]
	}
	if !s.lost {
		end := logHeader
		if len(list) > 0 {
			end = list[len(list)-1].to
		}
		return raw[:end], s
	}
	out, inTxn := bytes.Clone(raw[:logHeader]), false
	for i, e := range list {
		if e.fin && !inTxn {
			continue // all entries of this transaction are lost
		}
		out = append(out, raw[e.from:e.to]...)
		inTxn = !e.fin
		if inTxn && (i+1 == len(list) || list[i+1].txn != e.txn) { // the transaction's commit entry is lost
			out, inTxn = appendFin(out, e.txn), false
		}
	}
	return out, s
}

// appendFin appends the entry that commits transaction txn.
func appendFin(out []byte, txn uint64) []byte {
	from, value := len(out), strconv.FormatUint(txn, 10)
	out = append(out, bitFin, 0, byte(len(finKey)+8), byte(len(value)), 0)
	out = binary.BigEndian.AppendUint64(append(out, finKey...), ^txn)
	out = append(out, value...)
	return binary.BigEndian.AppendUint32(out, crcOf(out[from:]))
}
