package radio

import (
	"encoding/json"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/store/keep"
)

// maxRemembered bounds the memory of a node that moves between many networks.
const maxRemembered = 64

// A thinVerdict is what a node remembers about an interface across restarts. The zero value
// stands for none. A fast verdict is not remembered, because links could jam a radio that has
// become slow meanwhile.
type thinVerdict struct {
	RateBps   uint64 `json:"rate_bps"`
	Broadcast bool   `json:"broadcast,omitempty"` // it worked in both directions
}

func (v thinVerdict) thin() bool { return v.RateBps > 0 }

// resembles reports whether two verdicts differ too little to be worth a write.
func (v thinVerdict) resembles(o thinVerdict) bool {
	return v.Broadcast == o.Broadcast && 2*max(v.RateBps, o.RateBps) <= 3*min(v.RateBps, o.RateBps)
}

// A memory keeps the thin verdicts in a file, by interface name and subnet. The file only saves
// airtime, so a missing or damaged one counts as empty.
type memory struct {
	file     string // "" keeps nothing
	verdicts map[string]thinVerdict
}

func memoryKey(i Interface) string { return i.Name + " " + i.Addr.Masked().String() }

// hostKey names the routed path to a host.
func hostKey(i Interface, host netip.Addr) string { return memoryKey(i) + " " + host.String() }

// hosts returns the thin routed paths of an interface.
func (m *memory) hosts(i Interface) map[netip.Addr]thinVerdict {
	found := map[netip.Addr]thinVerdict{}
	for key, v := range m.verdicts {
		rest, ours := strings.CutPrefix(key, memoryKey(i)+" ")
		if ip, err := netip.ParseAddr(rest); ours && err == nil {
			found[ip] = v
		}
	}
	return found
}

func loadMemory(file string) memory {
	raw, _ := os.ReadFile(file)
	return memory{file, parseMemory(raw)}
}

func parseMemory(raw []byte) map[string]thinVerdict {
	var verdicts map[string]thinVerdict
	if json.Unmarshal(raw, &verdicts) != nil || verdicts == nil || len(verdicts) > maxRemembered {
		return map[string]thinVerdict{}
	}
	maps.DeleteFunc(verdicts, func(_ string, v thinVerdict) bool { return v.RateBps < slowestRate || v.RateBps > thin.limit() })
	return verdicts
}

// update takes the present verdicts, and writes the file if one has changed.
func (m *memory) update(present map[string]thinVerdict) error {
	changed := false
	for key, v := range present {
		if v.resembles(m.verdicts[key]) {
			continue
		}
		changed = true
		delete(m.verdicts, key)
		if len(m.verdicts) >= maxRemembered {
			delete(m.verdicts, slices.Min(slices.Collect(maps.Keys(m.verdicts))))
		}
		if v.thin() {
			m.verdicts[key] = v
		}
	}
	if !changed || m.file == "" {
		return nil
	}
	raw, err := json.Marshal(m.verdicts)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(m.file), 0o700); err != nil {
		return err
	}
	return keep.Replace(m.file, raw)
}

// remember stores the verdicts of the interfaces that have one.
func (r *Radios) remember() {
	present := map[string]thinVerdict{}
	room := maxRemembered / 2 // for routed paths; their members name the rest
	r.each(func(s *station) {
		if s.routed() {
			for _, h := range s.paths.list(func(h *farHost) bool { return h.peer != nil }) {
				switch {
				case h.mode == Links:
					present[hostKey(s.Interface, h.addr)] = thinVerdict{}
				case h.agreed() && room > 0:
					room--
					present[hostKey(s.Interface, h.addr)] = thinVerdict{RateBps: s.paths.rate}
				}
			}
			return
		}
		switch s.survey.verdict {
		case thin:
			present[memoryKey(s.Interface)] = thinVerdict{max(s.survey.rate, slowestRate), s.beacons.twoWay}
		case fast:
			present[memoryKey(s.Interface)] = thinVerdict{}
		}
	})
	if err := r.memory.update(present); err != nil {
		r.cfg.Log.Warn("rates of the radios not stored", "err", err)
	}
}
