package inquiry

import (
	"io/fs"
	"path/filepath"
	"testing"

	"outrider/field-tests/tier"
	"outrider/offline/compliance"
)

// Writing, searching and verifying hold far less in memory than the archive has on disk.
func TestK06FitsASmallMachine(t *testing.T) {
	tier.Slow(t)
	const records, maxHeap, maxRecord = 20_000, 6e6, 1000
	o := compliance.Options{Dir: t.TempDir()}
	var before, heap heapWatch
	before.look()
	fill(t, o, records, &heap)
	slowestSearch(t, o, records, &heap)
	rep, err := compliance.Verify(o, nil, func(_ []byte, r *compliance.Record) error {
		if r.Outrider.N == records {
			heap.look()
		}
		return nil
	})
	if err != nil || !rep.Sound() || rep.Records != records {
		t.Fatalf("%+v, %v", rep, err)
	}
	var disk int64
	must(t, filepath.Walk(o.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			disk += info.Size()
		}
		return err
	}))
	grown := int64(heap.most) - int64(before.most)
	t.Logf("%d B of heap, %d B of disk per record", grown, disk/records)
	if grown > maxHeap || disk/records > maxRecord {
		t.Errorf("want at most %.0f and %d", maxHeap, maxRecord)
	}
}
