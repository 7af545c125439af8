package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/warden"
)

// CodeVariable gives a script's second factor.
const CodeVariable = "OUTRIDER_ADMIN_CODE"

// withSecondFactor repeats a call with the second factor when the node asks for it.
type withSecondFactor struct{ http.RoundTripper }

func (t withSecondFactor) RoundTrip(r *http.Request) (*http.Response, error) {
	caller := warden.CallerOf(r.Context())
	if caller.Code == nil || r.GetBody == nil {
		return t.RoundTripper.RoundTrip(r)
	}
	r = r.Clone(r.Context())
	r.Header.Set(wire.RunHeader, caller.Run)
	resp, err := t.RoundTripper.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusForbidden {
		return resp, err
	}
	var seen bytes.Buffer
	body := resp.Body
	defer body.Close()
	resp.Body = io.NopCloser(io.TeeReader(body, &seen))
	needed := wire.ReadError(resp).Code == "second_needed"
	resp.Body = io.NopCloser(&seen)
	if !needed || caller.Code() == "" {
		return resp, nil
	}
	r = r.Clone(r.Context())
	r.Header.Set(wire.SecondHeader, caller.Code())
	if r.Body, err = r.GetBody(); err != nil {
		return nil, err
	}
	return t.RoundTripper.RoundTrip(r)
}

// AdminAct asks for the admin password and makes a call with it.
func AdminAct(ctx context.Context, a *App, file, path string, in wire.AdminAct, out any, show func()) error {
	var asked wire.AdminCall
	if err := a.AdminPassword(ctx, &asked, file); err != nil {
		return err
	}
	in.AdminPassword = asked.AdminPassword
	return a.Do(ctx, http.MethodPost, path, in, out, show)
}

// AdminPassword asks for the admin password, but only once a node runs that
// could use it.
func (a *App) AdminPassword(ctx context.Context, in *wire.AdminCall, file string) error {
	if _, err := a.Client(); err != nil {
		return err
	}
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if !Running(ctx, dir) {
		return &Failure{Exit: ExitNotRunning, Code: "not_running", Message: "no node is running on " + dir, Next: "outrider up"}
	}
	p, err := a.Password(ctx, file, "Admin password")
	in.AdminPassword = string(p)
	return err
}
