package board

import (
	"strings"
	"testing"
)

type noticeScreen struct {
	Screen
	byID map[string]string
}

func (s noticeScreen) Tell(id, text string) { s.byID[id] = text }

func TestAnAlertAtANodeHasReachedNobody(t *testing.T) {
	s := noticeScreen{byID: map[string]string{}}
	(&alert{Item: Item{Mine: true, Readers: 2, AtNode: []string{"bravo", "carol"}}}).tell(s)
	(&alert{Item: Item{Mine: true, Readers: 2, Reached: []string{"bravo"}, AtNode: []string{"carol"}}}).tell(s)
	if !strings.Contains(s.byID["alert-0-2"], "NOBODY HAS IT YET") || s.byID["alert-0-3"] != "Your alert has reached 1 of 2: bravo. Only at their node: carol." {
		t.Errorf("%q", s.byID)
	}
}
