package fieldreport

import (
	"testing"

	"outrider/node/chat"
)

func TestHostileSymbolSaysWhatWasSeen(t *testing.T) {
	for lines, want := range map[string]string{
		"1. Size: 2 vehicles\n2. Activity: moving north\n6. Equipment: BTR-80": "2 vehicles, BTR-80",
		"1. Size: 6\n4. Unit: infantry":                                        "6 × infantry",
		"1. Size: 6":                                                           "6",
		"Remarks: none":                                                        "SALUTE",
	} {
		text := "SALUTE REPORT\n" + lines + "\n3. Location: 32U PU 91610 34780\n5. Time: 041530Z MAR 26"
		if got := Of(chat.Message{Text: text, From: chat.Person{Name: "Blue-5"}}).Symbol.Label; got != want {
			t.Errorf("%q: label = %q, want %q", lines, got, want)
		}
	}
}
