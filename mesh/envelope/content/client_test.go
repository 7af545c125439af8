package content

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"

	"outrider/mesh/envelope/internal/format"
)

var sampleReport = ClientReport{Fetched: []format.ChainRanges{{Epoch: format.EpochID{1}, Slot: 2, Ranges: []format.Range{{From: 3, To: 4}}}}, Idle: 6}

func TestAClientReportLeavesItsReceiptReadable(t *testing.T) {
	plain, _ := Receipt{}.Encode()
	if body, err := (ClientReport{}).AddTo(plain); err != nil || !bytes.Equal(body, plain) {
		t.Errorf("an empty report makes %x: %v", body, err)
	}
	body, err := sampleReport.AddTo(plain)
	if err != nil || hex.EncodeToString(body) != "a30180038183480100000000000000028203010406" {
		t.Fatalf("%x: %v", body, err)
	}
	if r, err := ParseReceipt(body); err != nil || r.Chains != nil {
		t.Errorf("as a receipt: %v, %v", r, err)
	}
	if got, err := ParseClientReport(body); err != nil || !reflect.DeepEqual(got, sampleReport) {
		t.Errorf("%v, %v", got, err)
	}
}

func FuzzClientReport(f *testing.F) {
	plain, _ := Receipt{}.Encode()
	body, _ := sampleReport.AddTo(plain)
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		report, err := ParseClientReport(body)
		if err != nil {
			return
		}
		again, err := report.AddTo(plain)
		if got, bad := ParseClientReport(again); err != nil || bad != nil || !reflect.DeepEqual(got, report) {
			t.Fatal(err, bad)
		}
	})
}
