package datapkg

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func TestAHugeDirectoryIsNotLoaded(t *testing.T) {
	short := []byte{'P', 'K', 1, 2, 45: 0}
	long := []byte{'P', 'K', 1, 2, 29: 0x80, 45 + 0x8000: 0} // with a name of 32 KiB
	for _, directory := range [][]byte{bytes.Repeat(short, 2*MaxEntries), bytes.Repeat(long, 700)} {
		file := slices.Concat(directory, []byte{'P', 'K', 5, 6, 21: 0}) // its end claims no entries
		if _, err := Check(bytes.NewReader(file), int64(len(file))); !errors.Is(err, errLargeDirectory) {
			t.Errorf("%d bytes: %v", len(file), err)
		}
	}
}
