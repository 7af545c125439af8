package api

import (
	"context"
	"testing"
	"time"

	"outrider/node/internal/timekeeper"
)

func TestOnlyTheOperatorConfirmsTheClock(t *testing.T) {
	var told time.Time
	b := newBench(t, serving(Mount(timekeeper.Routes(func(_ context.Context, now time.Time) error { told = now; return nil }, nil))))
	const body = `{"now":"2026-11-22T12:00:00Z"}`
	b.page("POST", "/v1/clock/confirm", body).cookie(b.login("Alice")).want(403, "operator_only")
	b.socket("POST", "/v1/clock/confirm", `{"now":"today"}`).want(400, "bad_request")
	if !told.IsZero() {
		t.Errorf("a refused call confirmed %v", told)
	}
	if b.socket("POST", "/v1/clock/confirm", body).want(200, ""); told.Day() != 22 {
		t.Errorf("confirmed %v", told)
	}
}
