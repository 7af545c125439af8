package sealedlog

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"outrider/mesh/identity"
)

const label = identity.LabelAdminRecord

var key = [32]byte{1}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readAll returns the file's records, with "?" for each line that Open rejects.
func readAll(t *testing.T, path string, key [32]byte, label identity.Label) (records []string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	must(t, err)
	for line := range bytes.FieldsSeq(raw) {
		record, err := Open(line, key, label)
		if err != nil {
			record = []byte("?")
		}
		records = append(records, string(record))
	}
	return records
}

func TestATornLineDamagesNoOther(t *testing.T) {
	for lost := int64(1); lost <= 8; lost++ {
		path := filepath.Join(t.TempDir(), "log")
		must(t, Append(path, key, label, []byte("first"), []byte("second")))
		info, err := os.Stat(path)
		must(t, err)
		must(t, os.Truncate(path, info.Size()-lost))
		must(t, Append(path, key, label, []byte("third")))
		if got, want := readAll(t, path, key, label), []string{"first", "?", "third"}; !slices.Equal(got, want) {
			t.Errorf("with %d bytes lost, records = %q, want %q", lost, got, want)
		}
	}
}

func TestOpenNeedsTheKeyAndTheLabel(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	must(t, Append(path, key, label, []byte("first")))
	want := []string{"?"}
	if got := readAll(t, path, [32]byte{2}, label); !slices.Equal(got, want) {
		t.Errorf("with another key, records = %q, want %q", got, want)
	}
	if got := readAll(t, path, key, identity.LabelAuditFile); !slices.Equal(got, want) {
		t.Errorf("with another label, records = %q, want %q", got, want)
	}
}
