package frame

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// PROTOCOL.md must name every frame and every code with its number.
func TestProtocolDocument(t *testing.T) {
	raw, err := os.ReadFile("../../PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	doc := string(raw)
	rows := 0
	for line := range strings.Lines(doc) {
		if strings.HasPrefix(line, "| 0x") {
			rows++
		}
	}
	for kind, name := range names {
		if want := fmt.Sprintf("| 0x%02x | %s |", kind, name); !strings.Contains(doc, want) {
			t.Errorf("PROTOCOL.md lacks %q", want)
		}
	}
	if rows != len(names) {
		t.Errorf("PROTOCOL.md has %d frame types, the code %d", rows, len(names))
	}
	names := []string{"durable", "duplicate", "later", "no space", "expired", "bad", "superseded", "purged", "restart", "busy", "failed"}
	if len(names) != NumCodes {
		t.Fatalf("%d codes", NumCodes)
	}
	for i, name := range names {
		if want := fmt.Sprintf("| %d | %s |", i, name); !strings.Contains(doc, want) {
			t.Errorf("PROTOCOL.md lacks %q", want)
		}
	}
	for what, limit := range map[string]int{
		"short ids (8 B each, at most": MaxShorts, "how many symbols (uvarint, at most": MaxBatch, "roots (32 B each, at most": MaxRoots,
		"runs (at most": MaxRuns, "stretch of bitmap (rest, at most": MaxStretch, "heads (part, at most": MaxHeads,
	} {
		if !strings.Contains(strings.ReplaceAll(doc, ",", ""), fmt.Sprintf("%s %d", strings.ReplaceAll(what, ",", ""), limit)) {
			t.Errorf("PROTOCOL.md does not say %q %d", what, limit)
		}
	}
}
