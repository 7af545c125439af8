package atak

import (
	"context"
	"strings"
	"testing"

	"outrider/atak/cot"
)

func (u *fakeUser) AnswerPictureRequest(_ context.Context, _ MessageID, text string) string {
	if text == "#full" {
		return "Requested"
	}
	return ""
}

func TestAPictureRequestIsAnsweredOnce(t *testing.T) {
	n := world(t, "alpha", "bravo")
	a := n[0].device("ANDROID-aa", "alpha")
	request := a.chat(n[1].user.self.ID, "7d3c", "#full")
	a.send(request)
	a.waitText("Requested")
	a.send(request)
	a.quiet("a second answer", func(e cot.Event) bool {
		return isChat(e) && strings.Contains(e.Find("remarks").Text, "Requested")
	})
}
