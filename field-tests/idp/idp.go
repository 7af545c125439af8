// Package idp runs a real OpenID Connect provider for tests: oidc-provider, which .ci/setup installs.
package idp

import (
	"bufio"
	_ "embed" // the provider's script
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

//go:embed provider.mjs
var script string

// Start returns the value for the policy option sso-provider. root is the repository's.
func Start(tb testing.TB, root string) (setting string, stop func()) {
	tb.Helper()
	var log strings.Builder
	cmd := exec.Command("node", "--input-type=module", "-e", script)
	cmd.Dir, cmd.Stderr = filepath.Join(root, "bin", "oidc-provider"), &log
	in, err := cmd.StdinPipe()
	must(tb, err)
	out, err := cmd.StdoutPipe()
	must(tb, err)
	if err := cmd.Start(); err != nil {
		tb.Fatalf("%v: run .ci/setup", err)
	}
	stop = sync.OnceFunc(func() { in.Close(); _ = cmd.Wait() })
	tb.Cleanup(stop)
	issuer, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		stop()
		tb.Fatalf("the provider did not start: %s", &log)
	}
	return strings.TrimSpace(issuer) + " outrider", stop
}

var (
	formAction  = regexp.MustCompile(`<form[^>]* action="([^"]+)"`)
	hiddenField = regexp.MustCompile(`type="hidden" name="([^"]+)" value="([^"]*)"`)
)

// SignIn submits the provider's forms as a person does. Without a name it declines.
func SignIn(tb testing.TB, address, name string) {
	tb.Helper()
	jar, _ := cookiejar.New(nil)
	c := http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := c.Get(address)
	for step := 0; ; step++ {
		must(tb, err)
		raw, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		page := string(raw)
		if strings.Contains(page, "Sign-in Success") || name == "" && strings.Contains(page, "was interrupted") {
			return
		}
		action := formAction.FindStringSubmatch(page)
		if action == nil || step > 5 {
			tb.Fatalf("the provider shows: %s", page)
		}
		fields := url.Values{"login": {name}, "password": {"any"}}
		for _, f := range hiddenField.FindAllStringSubmatch(page, -1) {
			fields.Set(f[1], f[2])
		}
		if name == "" && fields.Has("confirm") {
			fields.Set("abort", "yes")
		}
		resp, err = c.PostForm(action[1], fields)
	}
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
