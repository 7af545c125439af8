package stranger

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

type largeHex []byte

func (h *largeHex) UnmarshalText(text []byte) (err error) {
	*h, err = hex.DecodeString(string(text))
	return err
}

type largeMessage struct {
	Device, Hash, Body largeHex
	Slot               int
	Index              uint32
	Type               uint64
	Sent               uint64 `json:"sent_ms"`
	TTL                uint64 `json:"ttl_s"`
}

type largeStep struct {
	Name, Kind, Class           string
	Tag, Header, Payload, Epoch largeHex
	Purge                       largeHex `json:"purge_key"`
	Message                     largeMessage
}

// TestLargeVectors opens every step of large.json.
func TestLargeVectors(t *testing.T) { largePlay(t, "large.json", 21) }

// largePlay returns the reader of a file of vectors after all its steps, and the file.
func largePlay(t *testing.T, file string, steps int) (*largeDevice, []byte) {
	raw, err := os.ReadFile("../../mesh/envelope/testdata/vectors/" + file)
	if err != nil {
		t.Fatal(err)
	}
	var v struct {
		Network, User largeHex
		TagKey        largeHex `json:"tag_key"`
		Seed          largeHex `json:"device_seed"`
		Prekeys       []struct {
			Number uint32
			Seed   largeHex
		}
		Devices []struct{ Key largeHex }
		Steps   []largeStep
	}
	if err := json.Unmarshal(raw, &v); err != nil || len(v.Steps) < steps {
		t.Fatalf("%d steps: %v", len(v.Steps), err)
	}
	d := &largeDevice{device: newDevice(v.Network, v.TagKey, v.User, v.Seed), held: map[string]*largeEpoch{}, watched: map[string][]byte{}}
	for _, p := range v.Prekeys {
		d.prekeys[p.Number] = p.Seed
	}
	for _, other := range v.Devices {
		d.keys[string(deviceID(other.Key))] = other.Key
	}
	for i, s := range v.Steps {
		e, err := largeOpen(t, d, s)
		class := largeClass("ok")
		if err != nil && !errors.As(err, &class) || string(class) != s.Class {
			t.Fatalf("step %d, %s: %v, want %s", i, s.Name, err, s.Class)
		}
		if err == nil && !bytes.Equal(e.op[:8], s.Epoch) {
			t.Errorf("step %d, %s: epoch %x, want %x", i, s.Name, e.op[:8], s.Epoch)
		}
	}
	return d, raw
}

// largeOpen opens one step, compares its content and returns the epoch that it names.
func largeOpen(t *testing.T, d *largeDevice, s largeStep) (*largeEpoch, error) {
	t.Helper()
	if s.Kind == "epoch" {
		e, purge, err := d.openEpoch(s.Tag, s.Header, s.Payload)
		if purge == nil {
			purge = make([]byte, 16)
		}
		if err == nil && !bytes.Equal(purge, s.Purge) {
			t.Errorf("%s: purge key %x, want %x", s.Name, purge, s.Purge)
		}
		return e, err
	}
	c, e, accept, err := d.read(s.Tag, s.Header, s.Payload)
	if err != nil {
		if s.Kind == "start" {
			t.Errorf("%s: the message around the start: %v", s.Name, err)
		}
		return nil, err
	}
	if s.Kind == "start" {
		if c.Type != 20 {
			t.Errorf("%s: type %d", s.Name, c.Type)
		}
		if e, err = d.start(c.Body, c.device, e); err == nil {
			accept()
		}
		return e, err
	}
	accept()
	m := s.Message
	if !bytes.Equal(c.device, m.Device) || !bytes.Equal(e.members[m.Slot][16:32], m.Device) || c.index != m.Index ||
		c.Type != m.Type || c.Sent != m.Sent || !bytes.Equal(c.Body, m.Body) {
		t.Errorf("%s: %+v, want %+v", s.Name, c, m)
	}
	// The hash is over all fields: they are the named ones, and no others.
	fields := encode(map[int]any{1: c.Type, 2: c.Sent, 3: m.TTL, 7: c.Body})
	signed := join(e.op, c.device, u32(c.index), u16(len(s.Header)), s.Header, fields)
	if name := largeHash("message-hash", signed)[:8]; !bytes.Equal(name, m.Hash) {
		t.Errorf("%s: hash %x, want %x", s.Name, name, m.Hash)
	}
	return e, nil
}

// TestLargeTally reads the example as the page has it.
func TestLargeTally(t *testing.T) {
	page, err := os.ReadFile("../../mesh/envelope/LARGE.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`(?m)^    a2 01 [0-9a-f\s]+$`).Find(page)
	body, err := hex.DecodeString(strings.Join(strings.Fields(string(example)), ""))
	if err != nil {
		t.Fatal(err)
	}
	ranges, removal, err := largeTally(body)
	const epoch, live = "\x01\x00\x00\x00\x00\x00\x00\x00", 1 << 31
	want := []largeRange{{4, epoch, 0, 0, 2}, {4, epoch, 0, 5, 5}, {4, epoch, 300, live, live}, {6, epoch, 7, 3, 4}}
	if err != nil || !slices.Equal(ranges, want) || !bytes.Equal(removal, bytes.Repeat([]byte{9}, 8)) {
		t.Errorf("%v, removal %x: %v; want %v", ranges, removal, err, want)
	}
}
