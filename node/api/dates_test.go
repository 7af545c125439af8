package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"outrider/node/chat"
)

func TestResponsesAreDatedByTheNodesClock(t *testing.T) {
	date := time.Now().Add(60 * time.Hour).UTC()
	w := httptest.NewRecorder()
	New(Config{Date: func() time.Time { return date }}).Handler().ServeHTTP(w, httptest.NewRequest("GET", "/v1/session", nil))
	if got, want := w.Header().Get("Date"), date.Format(http.TimeFormat); got != want {
		t.Errorf("Date = %q, want %q", got, want)
	}
}

func TestAnOverdueTextIsNotShownAsValid(t *testing.T) {
	now := time.Now()
	v := messageView(chat.Message{Type: chat.TypeText, Sent: now, Received: now, Expires: now.Add(time.Hour), Overdue: true})
	if v.Expires.After(v.Received.Time) {
		t.Errorf("expires = %v, want %v", v.Expires, v.Received)
	}
}
