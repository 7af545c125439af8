package door

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/node/clocks"
)

// clockHelper stands in for node/dist/host-helper. Its first job fails. It reports each request.
func clockHelper(t *testing.T) (net.Listener, <-chan string) {
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	t.Setenv("OUTRIDER_HOST_HELPER", listener.Addr().String())
	responses := []string{"1\ndate: cannot set date\n", "0\n"}
	requests := make(chan string, len(responses))
	go func() {
		for _, response := range responses {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			request, _ := io.ReadAll(conn)
			requests <- string(request)
			_, _ = io.WriteString(conn, response)
			conn.Close()
		}
	}()
	return listener, requests
}

func TestSetupOffersThePhonesTime(t *testing.T) {
	if clocks.KernelSynced() {
		t.Skip("NTP has synchronised this machine, so the page does not offer to set its clock")
	}
	helper, requests := clockHelper(t)
	n := unbox(t, "new", "10.77.0.16")
	h := newHandset(t, n.ca())
	phoneTime := time.Now().AddDate(0, 0, 200).Unix()
	enterCode := func() {
		h.open("http://"+n.IP+":7443", "#setup-code")
		rig.Eval[bool](h.Screen, fmt.Sprintf(`Date.now = () => %d * 1000, true`, phoneTime))
		h.submit("setup-check", "setup-code", n.code())
	}

	enterCode()
	h.Shows("#setup-clock", "The clocks differ")
	h.Judge("setup-clock")
	h.Tap("#setup-clock-keep", "")
	h.Shows("#setup-create", "")

	enterCode()
	h.submit("setup-clock")
	h.Shows("#setup-clock-error", "cannot set date")
	h.submit("setup-clock")
	h.Shows("#setup-create", "")
	if len(requests) != 2 {
		t.Fatalf("the helper got %d requests, want 2", len(requests))
	}
	if got, want := <-requests, fmt.Sprintf("clock\n%d\n\n", phoneTime); got != want {
		t.Errorf("the helper got %q, want %q", got, want)
	}

	must(t, helper.Close())
	enterCode()
	h.Shows(".notice", "have its clock set first")
	h.Shows("#setup-create", "")
}
