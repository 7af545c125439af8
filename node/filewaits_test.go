package node

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/config"
)

// fileEnds are Alice's running node, and the home and settings of Bob's.
type fileEnds struct {
	alice   *running
	bobHome *Home
	bobCfg  config.Config
	bob     identity.UserID
}

func newFileEnds(t *testing.T) *fileEnds {
	h, alice, link := founded(t)
	e := &fileEnds{alice: up(t, h, onLoopback(t)), bobHome: newHome(t), bobCfg: onLoopback(t), bob: link.User}
	e.bobCfg.Gossip.Seeds = []string{e.alice.cfg.Gossip.Listen}
	if _, _, err := e.bobHome.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	e.alice.login(alice, alicePassword)
	return e
}

func (e *fileEnds) startBob() *running {
	r := up(e.alice.t, e.bobHome, e.bobCfg)
	r.login(e.bob, bobPassword)
	return r
}

func (e *fileEnds) sendFile(data []byte) (id string) {
	status, id, err := e.alice.postOnce("/v1/files?name=map&to="+e.bob.String(), "application/octet-stream", "once", data, false)
	if err != nil || status >= 300 {
		e.alice.t.Fatalf("sending the file: status %d, %v", status, err)
	}
	return id
}

// awaitFile returns the user's only file once it has a reason code.
func (r *running) awaitFile(reason string) (m wire.Message) {
	r.t.Helper()
	wait.NoError(r.t, "a file with the reason "+reason, func() error {
		var list wire.Messages
		if err := r.do("GET", "/v1/files", nil, &list); err != nil || len(list.Messages) != 1 {
			return fmt.Errorf("%d files, %v", len(list.Messages), err)
		}
		m = list.Messages[0]
		if m.ReasonCode != reason {
			return fmt.Errorf("it is %s, reason %q", m.State, m.ReasonCode)
		}
		return nil
	})
	return m
}

// flipBit damages the only file of a node.
func (r *running) flipBit(offset int64) {
	r.t.Helper()
	names, _ := filepath.Glob(filepath.Join(r.home.Dir(), "db/blobs/*/*.leaves"))
	if len(names) != 1 {
		r.t.Fatalf("files = %q, want one", names)
	}
	data := readFile(r.t, names[0])
	data[offset] ^= 1
	r.must(os.WriteFile(names[0], data, 0o600))
}

func TestDamagedUnsentFileFailsAtBothEnds(t *testing.T) {
	t.Parallel()
	e := newFileEnds(t)
	id := e.sendFile(randomBytes(300 << 10))
	e.alice.flipBit(150_000)
	bob := e.startBob()
	e.alice.awaitState(id, "failed")
	e.alice.awaitFile("file_lost")
	e.alice.awaitWarning("files_repaired", true)
	received := bob.awaitFile("file_lost")
	wantCode(t, bob.ask("GET", "/v1/files/"+received.ID, nil, nil), "file_lost")
	bob.awaitWarning(wire.FileFailed, true)
	bob.must(bob.ask("DELETE", "/v1/messages/"+received.ID, nil, nil))
	bob.awaitWarning(wire.FileFailed, false)
}

func TestDamagedReceivedFileIsNamedAndRepaired(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newFileEnds(t)
	bob, data := e.startBob(), randomBytes(300<<10)
	e.alice.awaitState(e.sendFile(data), "delivered")
	path := "/v1/files/" + bob.awaitFile("").ID
	bob.flipBit(7)
	if err := bob.ask("GET", path, nil, nil); err == nil || !strings.Contains(err.Error(), "200 OK") {
		t.Errorf("first download = %v, want a header and then a cut", err)
	}
	wantCode(t, bob.ask("GET", path, nil, nil), "file_damaged")
	status, got := rawRequest(t, bob.http, bob.token, "GET", "http://node"+path+"?wait=1", "")
	if status != http.StatusOK || !bytes.Equal([]byte(got), data) {
		t.Errorf("download that waits = status %d with %d bytes, want the file", status, len(got))
	}
}

func TestFileOverTheLimitSaysSoAtBothEnds(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	e := newFileEnds(t)
	e.bobCfg.Store.FilesLimitMB = 2
	bob := e.startBob()
	id := e.sendFile(randomBytes(3_400_000))
	for r, warning := range map[*running]string{e.alice: wire.FilesWaitElsewhere, bob: wire.FilesWaitLimit} {
		m := r.awaitFile("file_over_limit")
		if want := "the file waits for 3 MB of space on the node of Bob"; !strings.HasPrefix(m.Reason, want) {
			t.Errorf("reason = %q, want it to begin %q", m.Reason, want)
		}
		var transfer wire.Transfer
		r.must(r.ask("GET", "/v1/files/"+m.ID+"/transfer", nil, &transfer))
		if transfer.Due != nil || !slices.ContainsFunc(transfer.Said, func(s wire.Sentence) bool { return s.Code == "file_over_limit" }) {
			t.Errorf("transfer = %+v, want the reason and no estimate", transfer)
		}
		r.awaitWarning(warning, true)
	}
	bob.must(bob.down())
	e.bobCfg.Store.FilesLimitMB = 20
	e.startBob()
	e.alice.awaitState(id, "delivered")
	e.alice.awaitWarning(wire.FilesWaitElsewhere, false)
}
