package archivecmd

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
)

// A board without a battery has a clock that is years behind, and its node knows a
// better one, by which the reader's key signs. It signs every hour all the same.
func TestArchiveIsSignedHourlyWhateverTheClocksSay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notary, err := compliance.NewNotary(identity.UserID{7}, identity.PrivateKeyFromSeed([32]byte{1}))
		if err != nil {
			t.Fatal(err)
		}
		signed := 0
		node := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var in struct{ Sign compliance.Statement }
			err := json.NewDecoder(r.Body).Decode(&in)
			in.Sign.At = time.Now().AddDate(20, 0, 0).Add(30 * time.Minute)
			line, serr := notary.Sign(in.Sign)
			if err != nil || serr != nil {
				t.Error(err, serr)
			}
			signed++
			if err := json.NewEncoder(w).Encode(map[string]string{"signature": string(line)}); err != nil {
				t.Error(err)
			}
		})
		j, err := compliance.Open(compliance.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer j.Close()
		if err := j.Append(&compliance.Record{MessageID: "1", MsgType: compliance.TypeText, Message: "at the ford"}); err != nil {
			t.Fatal(err)
		}
		r := &archiver{a: &cli.App{Err: io.Discard}, c: cli.InProcessClient("", node), j: j}
		for range 3 * 60 {
			r.signIfDue(t.Context(), false)
			time.Sleep(time.Minute)
		}
		if signed != 3 {
			t.Errorf("signed %d times in 3 hours", signed)
		}
	})
}
