package store_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"outrider/mesh/blob"
	"outrider/store"
	"outrider/store/internal/vfs"
	"outrider/store/storetest"
)

// A hookedDisk asks before leaves are synced or written.
type hookedDisk struct {
	vfs.FS
	sync  func() error
	write func(offset int64) error
}

type hookedFile struct {
	vfs.File
	d *hookedDisk
}

func (d *hookedDisk) hook(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || !strings.HasSuffix(name, ".leaves") {
		return f, err
	}
	return hookedFile{f, d}, nil
}

func (d *hookedDisk) Open(name string) (vfs.File, error) {
	f, err := d.FS.Open(name)
	return d.hook(name, f, err)
}

func (d *hookedDisk) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return d.hook(name, f, err)
}

func (f hookedFile) Sync() error {
	err := f.File.Sync() // first: what the hook writes is not covered
	if err == nil && f.d.sync != nil {
		err = f.d.sync()
	}
	return err
}

func (f hookedFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.d.write != nil {
		if err := f.d.write(offset); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, offset)
}

func TestBlobLeafWrittenDuringASync(t *testing.T) {
	for _, fault := range []error{nil, syscall.EIO} {
		d := &hookedDisk{FS: storetest.NewDisk()}
		b := openBlobs(t, d, store.Options{})
		s := newSample(t, 1, 2*blob.LeafSize)
		must(t, b.Create(s.Descriptor))
		must(t, s.putLeaf(b, 0))
		d.sync = func() error {
			d.sync = nil
			must(t, s.putLeaf(b, 1))
			return fault
		}
		for round, want := range []int{1, 2} {
			if err := b.Sync(t.Context(), s.Root); (err != nil) != (fault != nil && round == 0) {
				t.Fatalf("fault %v, sync %d: %v", fault, round, err)
			}
			if fault != nil {
				want = 0 // it may have hit both
			}
			if have, err := b.Have(s.Root); err != nil || have.Count() != want {
				t.Fatalf("fault %v, sync %d: %d leaves are claimed, want %d: %v", fault, round, have.Count(), want, err)
			}
		}
		if fault != nil && b.Bytes() != 0 {
			t.Errorf("%d bytes count that were given up", b.Bytes())
		}
		must(t, store.CloseBlobs(b))
	}
}

// The store syncs by itself when many leaves wait, and when it closes a blob to open others.
func TestSyncReportsAFailedAutomaticSync(t *testing.T) {
	for _, c := range []struct{ blobs, leaves int }{{1, store.FlushLeaves}, {store.MaxOpenBlobs + 1, 1}} {
		d := &hookedDisk{FS: vfs.OS{}}
		b, err := store.OpenBlobs(t.TempDir(), store.Options{FS: d})
		must(t, err)
		var samples []sample
		for i := range c.blobs {
			samples = append(samples, newSample(t, 1, c.leaves*blob.LeafSize-i))
			must(t, b.Create(samples[i].Descriptor))
		}
		d.sync = func() error { d.sync = nil; return syscall.EIO }
		for _, s := range samples {
			for i := range s.leaves {
				err = errors.Join(err, s.putLeaf(b, i))
			}
		}
		wantErr(t, err, syscall.EIO)
		wantErr(t, b.Sync(t.Context(), samples[0].Root), syscall.EIO)
		must(t, b.Sync(t.Context(), samples[0].Root))
		must(t, store.CloseBlobs(b))
	}
}

func writeAll(t *testing.T, b *store.Blobs, s sample) (blob.Descriptor, error) {
	w, err := b.NewWriter()
	must(t, err)
	for _, leaf := range s.leaves {
		if err := w.WriteLeaf(leaf); err != nil {
			return blob.Descriptor{}, err
		}
	}
	return w.Finish(t.Context())
}

func TestBlobWriterKeepsNothingAfterAFault(t *testing.T) {
	const run = blob.GroupLeaves * blob.LeafSize
	s := newSample(t, 1, 6*run+5)
	for at := int64(0); at <= 6*run; at += run {
		d := &hookedDisk{FS: storetest.NewDisk(), write: func(offset int64) error {
			if offset == at {
				return syscall.ENOSPC
			}
			return nil
		}}
		b := openBlobs(t, d, store.Options{})
		_, err := writeAll(t, b, s)
		wantErr(t, err, store.ErrFull)
		if left, _ := d.ReadDir("/blobs/import"); b.Bytes() != 0 || len(left) != 0 {
			t.Errorf("fault at %d: %d bytes count, %d files are left", at, b.Bytes(), len(left))
		}
	}
}

// A disk reports a fault to one sync, and the next succeeds.
func TestBlobWriterHearsOfAnEarlySyncThatFailed(t *testing.T) {
	var syncs atomic.Int32
	d := &hookedDisk{FS: vfs.OS{}, sync: func() error {
		if syncs.Add(1) == 1 {
			return syscall.EIO
		}
		return nil
	}}
	b, err := store.OpenBlobs(t.TempDir(), store.Options{FS: d})
	must(t, err)
	leaves := slices.Repeat([][]byte{make([]byte, blob.LeafSize)}, store.SyncSpan/blob.LeafSize+1)
	if _, err := writeAll(t, b, sample{leaves: leaves}); err == nil || b.Bytes() != 0 {
		t.Errorf("%d bytes count after %d syncs: %v", b.Bytes(), syncs.Load(), err)
	}
	if _, err := writeAll(t, b, sample{leaves: leaves}); err != nil || syncs.Load() != 3 {
		t.Errorf("%d syncs: %v", syncs.Load(), err)
	}
	must(t, store.CloseBlobs(b))
}

// Rot is found in a blob that was made here and has been read, too.
func TestBlobRotAfterReading(t *testing.T) {
	d := storetest.NewDisk()
	b := openBlobs(t, d, store.Options{})
	s := newSample(t, 1, 5*blob.GroupLeaves*blob.LeafSize)
	if got, err := writeAll(t, b, s); err != nil || got != s.Descriptor {
		t.Fatalf("%v, want %v: %v", got, s.Descriptor, err)
	}
	for i, want := range s.leaves {
		got, err := b.AppendLeaf([]byte("head"), s.Root, i)
		if err != nil || !bytes.Equal(got, append([]byte("head"), want...)) {
			t.Fatalf("leaf %d: %v", i, err)
		}
	}
	d.Damage("/blobs/"+s.Root.String()[:2]+"/"+s.Root.String()+".leaves", 70*blob.LeafSize+7)
	_, err := b.ReadLeaf(s.Root, 70)
	wantErr(t, err, store.ErrCorrupt)
	must(t, store.CloseBlobs(b))
}
