package hotspot

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestConnectivityChecksAreAnswered(t *testing.T) {
	h := AnswerChecks(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusFound) }))
	for url, want := range map[string]string{
		"http://connectivitycheck.gstatic.com/generate_204":     "204 ",
		"http://ConnectivityCheck.android.com.:80/generate_204": "204 ",
		"http://captive.apple.com/hotspot-detect.html":          "200 <HTML><HEAD><TITLE>Success</TITLE></HEAD><BODY>Success</BODY></HTML>\n",
		"http://www.msftconnecttest.com/connecttest.txt":        "200 Microsoft Connect Test",
		"http://10.77.3.1/":             "302 ",
		"http://outrider-abcdef.local/": "302 ",
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", url, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
