package node

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func takRequest(t *testing.T, certs []tls.Certificate, method, url, body string) (int, string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{Certificates: certs, InsecureSkipVerify: true}, DisableKeepAlives: true}}
	return rawRequest(t, client, "", method, url, body)
}

func rawRequest(t *testing.T, client *http.Client, token, method, url, body string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(answer)
}

// A file comes by a resumable upload, and its reader has a TAK client: two copies outside chat.
func TestBurnRecallAndExpiryRemoveEveryCopy(t *testing.T) {
	t.Parallel()
	for end, option := range map[string]string{"burn": "&burn_s=1", "recall": "", "expiry": "&ttl_s=3600"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			h, alice, _ := founded(t)
			r := upWith(t, h, withBridge(t), later(0)) // time switched off counts only between trusted clocks
			r.awaitCredentials(alice, "device")
			carol, err := r.redeem(r.code(carolName).Code, carolPassword, false)
			r.must(err)
			carols, cert := r.token, r.takCertificate(carol, carolPassword)
			r.awaitCredentials(carol, "token tak device")
			marti := func(path string) (int, string) {
				return takRequest(t, []tls.Certificate{cert}, "GET", "https://"+r.cfg.ATAK.ListenHTTPS+"/Marti/sync/"+path, "")
			}
			conn, err := r.connected(cert)
			r.must(err)
			defer conn.Close()
			_, err = io.WriteString(conn, `<auth><cot uid="ANDROID-cc"/></auth>`) // files are prepared for a known device
			r.must(err)

			r.login(alice, alicePassword)
			rawRequest(t, r.http, r.token, "POST", "http://node/v1/uploads/u?size=4&at=0", "4711")
			status, answer := rawRequest(t, r.http, r.token, "POST", "http://node/v1/files?name=code.txt&upload=u&size=4&to="+carol.String()+option, "")
			var sent wire.Message
			if json.Unmarshal([]byte(answer), &sent) != nil || status != http.StatusCreated {
				t.Fatal(status, answer)
			}
			var hash []string
			wait.NoError(t, "the copy for TAK clients", func() error {
				_, list := marti("search?tool=private")
				if hash = regexp.MustCompile(`"Hash":"(\w+)`).FindStringSubmatch(list); hash == nil || contains(list, `"code.txt"`) { // not yet wrapped in a package
					return fmt.Errorf("the list is %s", list)
				}
				return nil
			})
			if status, _ := marti("content?hash=" + hash[1]); status != http.StatusOK {
				t.Fatalf("the copy of a live message: status %d", status)
			}

			switch end {
			case "recall":
				r.must(r.ask("POST", "/v1/messages/"+sent.ID+"/recall", nil, nil))
				var upload wire.Upload
				if r.must(r.ask("GET", "/v1/uploads/u?size=4", nil, &upload)); upload.Have != 0 {
					t.Error("the sender's upload stays")
				}
			case "burn":
				r.token = carols
				var files struct{ Messages []wire.Message }
				r.must(r.ask("GET", "/v1/files", nil, &files))
				r.must(r.ask("POST", "/v1/messages/"+files.Messages[0].ID+"/read", nil, nil))
			case "expiry":
				r.must(r.down())
				h = reopened(t, h)
				r = upWith(t, h, r.cfg, later(2*time.Hour))
				r.wantAdmitted(cert, true)
			}
			wait.NoError(t, "the copy to end", func() error {
				status, _ := marti("content?hash=" + hash[1])
				_, list := marti("search")
				if left, _ := filepath.Glob(h.Path("atak", "spool", "*", "*")); status != http.StatusNotFound || contains(list, "code") || len(left) > 0 {
					return fmt.Errorf("status %d, list %s, files %v", status, list, left)
				}
				return nil
			})
			r.must(r.down())
		})
	}
}
