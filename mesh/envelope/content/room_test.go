package content

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

func TestNewsOfJoining(t *testing.T) {
	const id = "015001000000000000000000000000000000"
	for want, n := range map[string]RoomNews{
		"a2" + id + "065818020000000000000000000000000000000000000000000000": {Knock: [24]byte{2}},
		"a2" + id + "0781a40150030000000000000000000000000000000248040000000000000003050401": {
			Requests: []RoomRequest{{identity.UserID{3}, [8]byte{4}, 5, RoomRefused}},
		},
	} {
		n.Room = format.ConversationID{1}
		body, err := n.Encode()
		if got, _ := ParseRoomNews(body); err != nil || hex.EncodeToString(body) != want || !reflect.DeepEqual(got, n) {
			t.Errorf("%x reads as %+v, %v", body, got, err)
		}
	}
	body, _ := identity.Marshal(wireRoomNews{Room: make([]byte, 16), Requests: make([]RoomRequest, MaxRoomRequests+1)})
	if _, err := ParseRoomNews(body); !errors.Is(err, format.ErrMalformed) {
		t.Errorf("too many requests: %v", err)
	}
}
