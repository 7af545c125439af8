package compat

import (
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestLinkingWithRelease3(t *testing.T) {
	t.Parallel()
	old, now := release3.program(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, now, old)
	var ofNew, ofOld wire.LinkCode
	must(t, p.alice.API.Do(ctx, "POST", "/v1/linking/code", wire.NewLinkCode{Password: scenario.UserPassword}, &ofNew))
	must(t, p.bob.API.Do(ctx, "POST", "/v1/linking/code", nil, &ofOld))
	must(t, p.bob.API.Do(ctx, "POST", "/v1/linking/redeem", wire.LinkRequest{Code: ofNew.Code, Password: scenario.UserPassword}, nil))

	q := wire.LinkRequest{Code: ofOld.Code, Password: scenario.UserPassword, KeepPassword: true}
	if err := p.alice.API.Do(ctx, "POST", "/v1/linking/redeem", q, nil); err == nil || !strings.Contains(err.Error(), "password to be sent") {
		t.Fatalf("with keep_password: got %v, want would_send_password", err)
	}
	q.KeepPassword = false
	must(t, p.alice.API.Do(ctx, "POST", "/v1/linking/redeem", q, nil))
}
