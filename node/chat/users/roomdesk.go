package users

import (
	"context"

	"outrider/node/chat"
	"outrider/node/chat/rooms"
)

// RoomDesk returns what the user does about rooms beside making and changing them.
func (s *Session) RoomDesk() chat.RoomDesk { return roomDesk{s} }

type roomDesk struct{ s *Session }

func (d roomDesk) SecurityGroups(context.Context) ([]chat.SecurityGroup, error) {
	if err := d.s.enter(); err != nil {
		return nil, err
	}
	defer d.s.mu.Unlock()
	return rooms.SecurityGroups(d.s.parts.Rooms), nil
}

func (everything) Groups() []chat.SecurityGroup { return nil }
