package frame

import (
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestTheTopBarNeverHidesAnEmergencyUnmarked(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s := sensingPhone(alice)
	bob.Run("object", "put", "sos", "--kind", "emergency", "--label", "Man down", "46.95,7.44")
	s.Tap("#alert-open", "Man down")
	s.Shows(`#shell[data-screen="map"] #open`, "EMERGENCY bob")

	t.Log("routine news comes first, and the count is red")
	bob.Run("form", "send", "SITREP", "--to", "alice", "--ask", "alice", "Status=green", "Location=depot")
	s.Shows(".notices:has(.notice-count.urgent) #open", "SITREP")

	t.Log("so does an alarm while it sounds, but not before an alert")
	s.Must(s.Go("#/more"))
	s.Tap("#more-watch", "")
	s.Tap("#watch-toggle", "")
	s.Lacks("dialog", "")
	rig.Eval[bool](s, `dispatchEvent(new CustomEvent('outrider:job', {detail: {job: 'position', state: 'lost'}}))`)
	s.Shows(".notices:has(.notice-count.urgent) #watch-alarm", "Position lost")
	bob.Run("send", "alice", "-p", "flash", "Contact north")
	s.Tap("#alert-open", "Contact north")

	t.Log("a silenced alarm gives way to the emergency")
	s.Tap("#watch-silence", "")
	s.Shows(".notices:has(.notice-count:not(.urgent)) #open", "EMERGENCY bob")
	s.Tap("#notice-count", "")
	s.Shows("#open-notices", "Position lost")
}
