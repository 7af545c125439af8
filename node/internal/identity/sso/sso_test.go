package sso

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"outrider/mesh/identity"
)

// strictProvider requires PKCE for the device grant, as Keycloak does for a client with that setting.
func strictProvider(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	refuse := func(code, description string) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"error":%q,"error_description":%q,"request":%q}`, code, description, r.Form.Encode())
	}
	switch path, client := r.URL.Path, r.FormValue("client_id"); {
	case path == "/.well-known/openid-configuration":
		fmt.Fprintf(w, `{"issuer":"http://%s","device_authorization_endpoint":"http://%[1]s/device","token_endpoint":"http://%[1]s/token"}`, r.Host)
	case client == "":
		http.NotFound(w, r)
	case client == "unknown":
		refuse("invalid_client", "no such client")
	case path == "/device" && r.FormValue("code_challenge_method") != "S256":
		refuse("invalid_request", "no challenge")
	case path == "/device":
		fmt.Fprintf(w, `{"device_code":%q,"user_code":"A","verification_uri":"http://%s/"}`, r.FormValue("code_challenge"), r.Host)
	case oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) != r.FormValue("device_code"):
		refuse("invalid_grant", "wrong verifier")
	case client == "denied":
		refuse("access_denied", "not in the group")
	default:
		refuse("authorization_pending", "")
	}
}

func TestPKCEAndTheProvidersReasons(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(strictProvider))
	defer provider.Close()
	for setting, want := range map[string]string{
		" outrider": "", " unknown": "invalid_client no such client", " denied": "access_denied not in the group", "/typo outrider": "404 Not Found",
	} {
		var log strings.Builder
		c := New(identity.NetworkID{}, func() string { return provider.URL + setting }, time.Now, slog.New(slog.NewTextHandler(&log, nil)))
		begun, err := c.Begin(t.Context(), "phone")
		if err == nil {
			_, err = c.Person(t.Context(), begun.ID)
		}
		switch got := log.String(); {
		case want == "" && (err != errPending || got != ""):
			t.Errorf("%v, with the log %q; want a pending sign-on and no entry", err, got)
		case !strings.Contains(got, want) || strings.Contains(got, "code_verifier"):
			t.Errorf("%s: log = %q, want %q without the request", setting, got, want)
		case want != "" && strings.Contains(err.Error(), want):
			t.Errorf("%s: the caller reads %q, want the reason in the log only", setting, err)
		}
	}
}
