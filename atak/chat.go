package atak

import (
	"context"
	"slices"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// addressee resolves the recipient of a chat event. said is false if the event only changes a group
// and has no text to send.
//
// A client sends a group chat once per member, each copy addressed to that member alone. So a group
// chat is recognised by its conversation id, which is not that of any member.
func (us *userSession) addressee(ctx context.Context, c *client, device string, e cot.Event) (to Person, said bool, err error) {
	chat := e.Find("__chat")
	id, text := chat.Attr("id"), e.Find("remarks").Text
	in, ours := groupOf(id)
	if id == oldAllChat {
		id = allChat
	}
	_, person := personOf(id)
	_, _, mission := e.Dests()
	switch {
	case mission:
		return us.files.chatRoom(ctx, e)
	case person:
	case ours && (text == updatedText || text == kickedText):
		return to, false, errFixedGroup
	case ours:
		return Person{In: in, Name: chat.Attr("chatroom")}, true, nil
	case id != allChat && chat.Attr("parent") == teamsFolder, chat.Attr("parent") == "" && slices.Contains(teams, id):
		to, err = us.directory.team(ctx, id, e)
		return to, true, err
	case id == allChat:
		groups, err := us.groupIndex.all(ctx)
		if err != nil {
			return to, false, err
		}
		g, err := builtInChatGroup(groups, id)
		return g.address(), true, err
	case isOwnGroup(chat):
		return us.directory.ownGroup(ctx, c, device, e)
	}
	to, err = us.directory.partner(ctx, e)
	return to, true, err
}

// handleChat sends a device's chat event as a text message, or tells the device why it cannot.
func (us *userSession) handleChat(ctx context.Context, c *client, e cot.Event) {
	chat := e.Find("__chat")
	device := e.Find("link").Attr("uid")
	if uid, _, ok := c.identity(); ok {
		device = uid
	}
	if chat == nil || e.Find("remarks") == nil || e.Find("remarks").Text == "" {
		c.refuse(&e, stream.Malformed, "A chat of your device had no text or no conversation and was not sent.")
		return
	}
	if chat.Attr("id") == nodeUID {
		c.refuse(&e, stream.NoReceiver, "Nobody reads what is written to the node itself.")
		return
	}
	if gone := chat.Attr("deleteChild"); gone != "" {
		us.directory.leaveGroup(ctx, c, gone)
		return
	}
	to, said, err := us.addressee(ctx, c, device, e)
	if err == nil && said {
		err = us.sendChat(ctx, c, device, to, e)
	}
	switch text := e.Find("remarks").Text; {
	case err == nil:
	case text == updatedText || text == kickedText:
		c.refuse(&e, reasonOf(err), "“"+chat.Attr("chatroom")+"” has changed on your device only: "+err.Error())
	default:
		c.refuse(&e, reasonOf(err), "Your message was not sent: "+err.Error())
	}
}

func (us *userSession) sendChat(ctx context.Context, c *client, device string, to Person, e cot.Event) error {
	chat := e.Find("__chat")
	id := chat.Attr("messageId")
	if id == "" { // old clients put the message id only in the uid
		id = e.UID[strings.LastIndexByte(e.UID, '.')+1:]
	}
	name := e.UID
	if to.ID == "" { // some clients give each member's copy its own uid
		name = device + "." + id
	}
	text := e.Find("remarks").Text
	msg, err := us.sendText(ctx, to, text, idempotencyKey("chat", name, to), id)
	if err != nil {
		return err
	}
	us.answerPictureRequest(ctx, c, msg, text)
	us.receipts.remember(c, msg, sent{To: to, ID: id, Chat: [4]string{chat.Attr("chatroom"), chat.Attr("id"), chat.Attr("parent"), chat.Attr("groupOwner")}})
	return nil
}
