package atak

import "context"

// On a slow path a Quick Pic is two messages: a reduced copy, and the full picture, which may wait for
// a request. The copy's delivery answers the device's offer. Notices tell the rest.

// rememberOffer records that a device awaits the receipts of a file, and those of the full picture
// if the file is a reduced copy.
func (us *userSession) rememberOffer(ctx context.Context, device string, id MessageID, s sent) {
	var file File
	if u, ok := us.user.(messageGetter); ok {
		m, _ := u.Message(ctx, id) // the file is sent in any case, and its own receipts follow
		file = m.File
	}
	s.NotReduced = file.NotReduced
	us.receipts.rememberFor(device, id, s)
	if file.FullPicture != "" {
		s.FullPicture = true
		s.ID = "" // an offer has one response
		us.receipts.rememberFor(device, file.FullPicture, s)
	}
}

// A pictureRequester is a User whose devices can request a full picture with a chat text.
type pictureRequester interface {
	// AnswerPictureRequest takes a text that was sent as the message id. If the text is a request,
	// it makes the request and returns a notice for the device. Otherwise it returns "".
	AnswerPictureRequest(ctx context.Context, id MessageID, text string) string
}

// answerPictureRequest must be called before the text's receipts are awaited. That is how it answers
// only the first of the events that a client sends for a group, one per member.
func (us *userSession) answerPictureRequest(ctx context.Context, c *client, id MessageID, text string) {
	u, ok := us.user.(pictureRequester)
	if !ok {
		return
	}
	if _, repeated := us.registry.sent(us.user, c.key(), Message{ID: id}); repeated {
		return
	}
	if answer := u.AnswerPictureRequest(ctx, id, text); answer != "" {
		c.send(c.notice("answer-"+string(id), answer))
	}
}
