package tak

import (
	"testing"
	"time"

	"outrider/node/chat"
)

func TestAnswerToAPictureRequestGivesTheWait(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	m := chat.Message{From: chat.Person{Name: "alpha"}, File: &chat.File{Name: "ford.jpg", Size: 2_583_418}, Expires: now.Add(time.Hour)}
	const requested = "Requested “ford.jpg” (2583 kB) from alpha. It is sent when the request arrives and alpha is logged in. "
	for wait, want := range map[time.Duration]string{
		0:                "The transfer time is unknown.",
		time.Second:      "It then takes about 1 min, or longer on a busy radio.",
		72 * time.Minute: "It then takes about 72 min, or longer on a busy radio. It will probably expire before then.",
	} {
		if got := requestedAnswer(m, wait, now); got != requested+want {
			t.Errorf("wait of %v: answer = %q, want %q", wait, got, requested+want)
		}
	}
}

func TestOnlyARequestIsAnswered(t *testing.T) {
	for _, text := range []string{"", "#fuller", "send #full"} {
		if got := new(account).AnswerPictureRequest(t.Context(), "", text); got != "" {
			t.Errorf("answer to %q = %q, want none", text, got)
		}
	}
}
