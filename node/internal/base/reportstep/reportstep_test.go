package reportstep

import (
	"fmt"
	"reflect"
	"testing"
	"time"
)

var sent = time.Date(2026, 3, 4, 15, 30, 0, 0, time.UTC)

// The text of a step is a wire format.
var stepTexts = map[string]Step{
	"DONE: MEDEVAC from Blue-7, 041530Z\nStep k3f7 after a2xq b7mm":  {Kind: Done, Form: "MEDEVAC", From: "Blue-7", ID: "k3f7", After: []string{"a2xq", "b7mm"}},
	"TAKEN: SOS from Ann from HQ, 041530Z\nStep a2xq of mfrggzdf.10": {Kind: Taken, Form: "SOS", From: "Ann from HQ", ID: "a2xq", Emergency: "mfrggzdf", Version: 36},
}

func TestStepTexts(t *testing.T) {
	for text, step := range stepTexts {
		if got := step.Text(sent); got != text {
			t.Errorf("text = %q, want %q", got, text)
		}
		if got, _ := Parse(text); fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", step) {
			t.Errorf("%q reads as %+v, want %+v", text, got, step)
		}
	}
}

func FuzzStep(f *testing.F) {
	for text := range stepTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		step, ok := Parse(text)
		if !ok {
			return
		}
		again, _ := Parse(step.Text(sent))
		again.Form, again.From = step.Form, step.From // only people read them
		if !reflect.DeepEqual(again, step) {
			t.Errorf("written again, %q reads as %+v, want %+v", text, again, step)
		}
	})
}
