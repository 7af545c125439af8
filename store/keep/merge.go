package keep

import "bytes"

const (
	damageGap = 64        // differences fewer than this many bytes apart form one region
	mergeWork = 256 << 20 // most bytes to hash, about one second's work
)

// merge reconstructs a file from data and its copy when they are damaged in different regions.
// In each region where they differ, one of them is correct, so merge tries all combinations
// against the copy's hash. It returns nil if none matches or there are too many.
func (t fileCopy) merge(data []byte) []byte {
	if len(data) == 0 || len(data) != len(t.data) {
		return nil
	}
	type region struct{ from, to int }
	var regions []region
	for i := range data {
		switch n := len(regions) - 1; {
		case data[i] == t.data[i]:
		case n >= 0 && i-regions[n].to < damageGap:
			regions[n].to = i + 1
		default:
			regions = append(regions, region{i, i + 1})
		}
		if len(regions) > 20 || len(data)<<len(regions) > mergeWork {
			return nil
		}
	}
	candidate := bytes.Clone(data)
	for choice := range 1 << len(regions) {
		for i, p := range regions {
			from := data
			if choice>>i&1 == 1 {
				from = t.data
			}
			copy(candidate[p.from:p.to], from[p.from:p.to])
		}
		if t.hashMatches(candidate) {
			return candidate
		}
	}
	return nil
}
