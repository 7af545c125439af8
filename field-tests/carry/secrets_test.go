package carry

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestEachSyncLeavesARequestForSecrets(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	alpha, bravo := two(t, ctx)
	stick := t.TempDir()
	carry(t, ctx, alpha, stick)
	carry(t, ctx, bravo, stick)
	files, _ := filepath.Glob(filepath.Join(stick, "*", "*", "handover"))
	if len(files) != 1 {
		t.Fatalf("hand-over files = %q, want one", files)
	}
	file, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	const twoSlots = 0x82 // the head of a CBOR array
	if file[0] != twoSlots {
		t.Errorf("the file begins with %#x, want %#x", file[0], twoSlots)
	}
}
