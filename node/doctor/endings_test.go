package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestEndings(t *testing.T) {
	e := quiet(t)
	e.Now = func() time.Time { return time.Date(2027, 3, 1, 12, 0, 0, 0, time.Local) }
	for i := range 9 {
		e.Running.Endings = append(e.Running.Endings, Ending{Who: fmt.Sprint("user ", i), Ends: e.Now().AddDate(0, 0, 5*i-2), Cure: "Meet the admin's node."})
	}
	var got []string
	for _, f := range checkEndings(t.Context(), e) {
		got = append(got, string(f.Severity)+" "+f.Sentence+" "+f.Cure)
	}
	all := strings.Join(got, "\n")
	if len(got) != maxListedEndings+1 || !strings.HasPrefix(got[0], "fault The certificate of user 0 expired on 2027-02-27") ||
		!strings.HasPrefix(got[1], "warning The certificate of user 1 expires on 2027-03-04") || !strings.Contains(got[5], "4 further users and nodes") || strings.Contains(all, "{") {
		t.Errorf("found:\n%s", all)
	}
	e.Folder.Floor = e.Now().AddDate(0, 0, 4)
	if f := checkEndings(t.Context(), e)[1]; f.ID != "certificates-ended" {
		t.Errorf("with a clock that went back: %+v", f)
	}
}
