package api

import (
	"io"
	"net/http"
	"testing"
	"time"

	"outrider/node/api/listen"
	"outrider/node/chat"
)

func (l *liveServer) fileAt(id byte) string {
	return "http://" + l.addr + "/v1/files/" + chat.MessageID{id}.String()
}

func TestADownloadOutlastsTheLimitOfBodies(t *testing.T) {
	l := newLive(t, hasty(func(c *listen.Timeouts) { c.Body = 20 * time.Millisecond }))
	if got, err := io.ReadAll(l.get(t, l.client, l.fileAt(10), l.login("Alice"), "").Body); err != nil || string(got) != fileContent {
		t.Errorf("came %q, %v", got, err)
	}
}

func TestWaitingForAFileEndsWithTheSession(t *testing.T) {
	l := newLive(t)
	token := l.login("Alice")
	if resp := l.get(t, l.client, l.fileAt(8)+"?wait=yes", token, ""); resp.StatusCode != http.StatusBadRequest {
		t.Errorf("wait=yes: %s", resp.Status)
	}
	resp := l.get(t, l.client, l.fileAt(8)+"?wait=1", token, "")
	if _, err := io.ReadFull(resp.Body, make([]byte, 8)); err != nil {
		t.Fatal("what is here does not come:", err)
	}
	l.srv.router.sessions.end(l.srv.router.sessions.find(token))
	if _, err := io.ReadAll(resp.Body); err != io.ErrUnexpectedEOF {
		t.Errorf("after the session: %v", err)
	}
}
