package content

import (
	"testing"

	"outrider/mesh/identity"
)

func TestFileReportIsAnEmptyReceipt(t *testing.T) {
	want := FileReport{Device: identity.DeviceID{7}, Sent: 1234, Wait: Wait{WaitDisk, 40_000_000}}
	body, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ParseFileReport(body); err != nil || *got != want {
		t.Errorf("report = %+v, %v; want %+v", got, err, want)
	}
	if got, err := ParseReceipt(body); err != nil || len(got.Chains) > 0 {
		t.Errorf("as a receipt = %+v, %v; want an empty one", got, err)
	}
	plain, _ := Receipt{}.Encode()
	if got, err := ParseFileReport(plain); got != nil || err != nil {
		t.Errorf("report in a plain receipt = %+v, %v; want none", got, err)
	}
	later, _ := FileReport{Wait: Wait{WaitRequested + 1, 5}}.Encode()
	if got, err := ParseFileReport(later); err != nil || got.Wait != (Wait{}) {
		t.Errorf("report with an unknown cause = %+v, %v; want no wait", got, err)
	}
}

func FuzzFileReport(f *testing.F) {
	seed, _ := FileReport{Sent: 1, Wait: Wait{WaitQuota, 2}}.Encode()
	f.Add(seed)
	f.Fuzz(func(t *testing.T, body []byte) {
		want, err := ParseFileReport(body)
		if err != nil || want == nil {
			return
		}
		again, _ := want.Encode()
		if got, err := ParseFileReport(again); err != nil || *got != *want {
			t.Errorf("encoded and parsed again = %+v, %v; want %+v", got, err, want)
		}
	})
}
