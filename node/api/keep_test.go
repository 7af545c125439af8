package api

import (
	"net/http"
	"strings"
	"testing"

	"outrider/mesh/identity"
)

func keepBench(t *testing.T) *bench {
	key := func(u identity.UserID) ([32]byte, error) {
		return identity.Hash(identity.LabelKeystoreVault, u[:]), nil
	}
	return newBench(t, serving(ServeKeep(key, t.TempDir(), 0)), func(c *Config) { c.MaxFile = 100 })
}

func TestKeepNeedsLoginAndTellsSessionsApart(t *testing.T) {
	b := keepBench(t)
	b.socket(http.MethodGet, "/v1/keep", "").want(401, "no_session")
	ask := func() (secret, stamp string) {
		secret, stamp, _ = strings.Cut(b.socket(http.MethodGet, "/v1/keep", "").bearer(b.login("Alice")).want(200, "").Body.String(), "stamp")
		return secret, stamp
	}
	for user, status := range map[identity.UserID]int{alice: 200, bob: 401} {
		r := b.socket(http.MethodGet, "/v1/keep", "").bearer(b.login("Alice"))
		r.Header.Set(userHeader, user.String())
		if got := r.do().Code; got != status {
			t.Errorf("meant for %v: %d", user, got)
		}
	}
	secret, stamp := ask()
	if again, next := ask(); again != secret || next == stamp {
		t.Errorf("first %s%s, then %s%s", secret, stamp, again, next)
	}
}

func TestUploadIsSentWhenWhole(t *testing.T) {
	b := keepBench(t)
	token := b.login("Alice")
	call := func(method, path, body string, status int, code string) string {
		t.Helper()
		return b.socket(method, path, body).bearer(token).want(status, code).Body.String()
	}
	const send = "/v1/files?to=Bob&name=a.txt&upload=u&size=5"
	b.socket(http.MethodPost, "/v1/uploads/u?size=5&at=0", "hello").want(401, "no_session")
	call("POST", "/v1/uploads/u?size=101&at=0", "hello", 413, "too_large")
	call("POST", send, "", 409, "wrong_offset")
	call("POST", "/v1/uploads/u?size=5&at=0", "hello", 200, "")
	if got := call("GET", "/v1/uploads/u?size=5", "", 200, ""); got != "{\"have\":5}\n" {
		t.Errorf("the node has %s", got)
	}
	call("POST", send, "other", 400, "bad_request")
	if got := call("POST", send, "", 201, ""); !strings.Contains(got, `"size":5`) {
		t.Errorf("sent %s", got)
	}
	call("DELETE", "/v1/uploads/u?size=5", "", 204, "")
	call("POST", send, "", 409, "wrong_offset")
}
