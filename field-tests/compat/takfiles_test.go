package compat

import (
	"bytes"
	"testing"

	"outrider/atak/datapkg"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

// A release gets and confirms a package that others get too. From release 2 on, it also downloads
// a package from the server's list.
func TestReleasesGetTAKPackages(t *testing.T) { withEachRelease(t, getsTAKPackages) }

func getsTAKPackages(t *testing.T, was, is string) {
	ctx, cancel := withLimit(t)
	defer cancel()
	p, carol := newPair(t, ctx, is, was), newSide(t, ctx, "carol", is)
	p.alice.invites(t, ctx, carol)
	must(t, carol.Up(ctx))
	carol.login(t, ctx)
	p.alice.knows(t, ctx, "carol")
	phone := p.alice.connectsTAK(t, ctx)
	upload := func(tool string) (takclient.Upload, []byte) {
		var pkg bytes.Buffer
		must(t, datapkg.Make(&pkg, datapkg.Manifest{UID: tool, Name: tool}, []datapkg.File{{Path: "a/a.txt", Data: []byte(tool)}}))
		u, err := phone.Upload(ctx, tool+".zip", pkg.Bytes(), tool)
		must(t, err)
		return u, pkg.Bytes()
	}
	team, _ := upload("private")
	must(t, phone.Offer(team, "carol"))
	must(t, phone.Offer(team, "bob"))
	must(t, scenario.Poll(ctx, "both acknowledgements", func() (bool, error) {
		return len(phone.All(func(e takclient.Received) bool { return e.Find("ackresponse").Attr("success") == "true" })) == 2, nil
	}))
	if was == Old(t) {
		return
	}
	// Connecting restarts the node. Releases 2 and 3 can leave a file unverified if they stop while
	// it arrives (node/COMPATIBILITY.md), so the upload comes second.
	old := p.bob.connectsTAK(t, ctx)
	listed, want := upload("public")
	must(t, scenario.Poll(ctx, "the server's package at the release", func() (bool, error) {
		got, err := old.Marti(ctx, "GET", "sync/content?hash="+listed.Hash, nil)
		return bytes.Equal(got, want), err
	}))
}
