package deeplink

import (
	"errors"
	"reflect"
	"strings"
	"testing"
)

var invitation = Invitation{Network: [8]byte{1}, Room: [16]byte{2}, Maker: [16]byte{3}, Token: [24]byte{4}, Ends: 1_800_000_000, Title: "Convoy"}

func TestRoomLinkAsPeopleHandItOn(t *testing.T) {
	link, err := RoomLink(invitation)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{link, strings.ToLower(link), "join <" + link + "> today", "> " + link[:50] + "\r\n> " + link[50:] + "\nsee you"} {
		if got, err := FindRoomLink[Invitation](text); err != nil || got != invitation {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	for n := len(RoomScheme); n < len(link)-1; n++ { // the last letter has bits to spare
		other := "A"
		if link[n] == 'A' {
			other = "B"
		}
		for _, text := range []string{link[:n], link[:n] + other + link[n+1:]} {
			if _, err := FindRoomLink[Invitation](text); !errors.Is(err, ErrDamaged) {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
	for _, text := range []string{"", Scheme + "AAAA", link + strings.Repeat(" ", 1<<20)} {
		if _, err := FindRoomLink[Invitation](text); !errors.Is(err, ErrNoRoomLink) {
			t.Errorf("%.40q: %v", text, err)
		}
	}
	if _, err := FindRoomLink[Petition](link); err == nil || !strings.Contains(err.Error(), "room join") {
		t.Errorf("in the wrong place: %v", err)
	}
	long := invitation
	long.Title = strings.Repeat("x", 128)
	link, _ = RoomLink(long)
	if _, err := QR(link); err != nil {
		t.Error(err)
	}
}

func readsAgain[T AboutRoom](t *testing.T, text string) {
	v, err := FindRoomLink[T](text)
	if err != nil {
		return
	}
	link, err := RoomLink(v)
	if again, _ := FindRoomLink[T](link); err == nil && !reflect.DeepEqual(again, v) {
		t.Errorf("%+v became %+v", v, again)
	}
}

func FuzzRoomLink(f *testing.F) {
	a, _ := RoomLink(invitation)
	b, _ := RoomLink(Petition{Create: []byte{1}, Parents: [][32]byte{{2}}})
	c, _ := RoomLink(Appointment{Op: []byte{1}, Admin: []byte{2}})
	for _, s := range []string{a, b, c} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		readsAgain[Invitation](t, text)
		readsAgain[Petition](t, text)
		readsAgain[Appointment](t, text)
	})
}
