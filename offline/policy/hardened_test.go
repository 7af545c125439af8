package policy

import "testing"

func TestLimitedAdminsCannotUndoHardening(t *testing.T) {
	full := set(t, Default, "hardened", On)
	for _, withdrawn := range []bool{false, true} {
		next := set(t, Default, "typing", Off)
		next.Sequence, next.Withdrawn = full.Sequence+1, withdrawn
		for _, limited := range []bool{false, true} {
			next.Limited = limited
			if got := Judge([]Version{full, next}).Hardened(); got != limited {
				t.Errorf("hardened after a version with withdrawn %v, limited %v = %v, want %v", withdrawn, limited, got, limited)
			}
		}
	}
}
