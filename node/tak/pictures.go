package tak

import (
	"context"
	"io"
	"slices"
	"strings"

	"outrider/atak"
	"outrider/atak/datapkg"
	"outrider/node/chat"
	"outrider/node/internal/messaging/pictures"
)

// pictureRequest is the chat text with which a TAK user requests a full picture of that chat: the one
// whose name follows, or else the newest.
const pictureRequest = "#full"

// sendQuickPic sends a photo with its marker. On a slow path it returns the message of the reduced
// copy, whose delivery the device is told as such: the picture itself may never be requested.
func (u *account) sendQuickPic(ctx context.Context, d chat.FileDraft, onRequest bool, r io.Reader) (atak.MessageID, error) {
	plan := pictures.For(u.session.Talk().Transfers(), d, onRequest)
	plan.Recent = &u.recentCopy
	plan.Trailer = func(picture *io.SectionReader, held bool) []byte {
		remark := "Reduced picture. The full one follows."
		if held {
			remark = "Reduced picture. For the full one, write " + pictureRequest + " " + d.Name + " in the chat that it came from."
		}
		return datapkg.RemarkedTrailer(picture, picture.Size(), remark)
	}
	m, err := plan.Send(ctx, u.session.SendFile, d, r)
	if m.File != nil && !m.File.ReducedCopy.IsZero() {
		m.ID = m.File.ReducedCopy
	}
	return atak.MessageID(m.ID.String()), u.failed(err)
}

// parsePictureRequest returns the name that follows pictureRequest, which may be empty.
func parsePictureRequest(text string) (name string, ok bool) {
	word, name, _ := strings.Cut(strings.TrimSpace(text), " ")
	return strings.TrimSpace(name), strings.EqualFold(word, pictureRequest)
}

// requestPicture requests the newest picture before a text that was sent on request, and whose name
// begins as given. A repeated text therefore requests no other. If there is none, or that fails, the
// other members still see the text.
func (u *account) requestPicture(ctx context.Context, text chat.Message, name string) {
	transfers, ok := u.session.Talk().Transfers().(pictures.Transfers)
	page, err := u.session.Messages(ctx, text.Conversation, text.ID, chat.MaxPage)
	if !ok || err != nil {
		return
	}
	for _, m := range slices.Backward(page) {
		if m.Out || m.File == nil || !m.File.OnRequest {
			continue
		}
		if strings.HasPrefix(strings.ToLower(m.File.Name), strings.ToLower(name)) {
			_, _ = transfers.Request(ctx, m.ID)
			return
		}
	}
}
