package tak

import (
	"context"
	"slices"

	"outrider/atak"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/say"
	"outrider/node/internal/messaging/fieldreport"
)

func itemOf(i chat.Item) atak.Item {
	out := atak.Item{
		In: atak.ConversationID(i.In.String()), Everybody: i.Everybody, Space: i.Space, Key: i.Key, Body: i.Body, Deleted: i.Deleted, Personal: i.Personal,
		Mine: i.Author.Self, Version: i.Version, Author: personOf(i.Author), Changed: i.Changed, Came: i.Came, Expires: i.Expires, Readers: i.Readers, Failed: i.Failed,
	}
	out.Skew = i.Skew
	out.AgeNote = say.Age{Sent: i.Changed, Dated: i.Dated, MayBeOld: i.MayBeOld}.Note(i.Came)
	if i.StandIn {
		out.Everybody = true // so that the bridge recognises a client's repetition of its broadcast alert
	}
	for _, p := range i.Reached {
		out.Reached = append(out.Reached, personOf(p))
		if i.Personal && !slices.Contains(i.Fetched, p) {
			out.AtNode = append(out.AtNode, personOf(p).ID)
		}
	}
	if !i.FetchID.IsZero() {
		out.FetchID = i.FetchID.String()
	}
	return out
}

// Item notifies a user's clients that an item (a replicated key-value entry, such as a map
// object) has changed, or that its delivery has progressed.
func (b *Bridge) Item(user identity.UserID, u chat.Update) {
	wanted := u.Kind == chat.UpdateItem || u.Item.Personal
	if _, attached := content.AttachedTo(u.Item.Space); attached {
		wanted = u.Kind == chat.UpdateFile && u.Item.HasFile
	}
	if b != nil && wanted && !b.hidesItem(u.Item.Item) {
		b.srv.ItemChanged(atak.PersonID(user.String()), itemOf(u.Item.Item))
	}
}

func (u *account) PutItem(ctx context.Context, d atak.ItemDraft) (atak.Item, error) {
	draft := chat.ItemDraft{Space: d.Space, Key: d.Key, Body: d.Body, Personal: d.Personal, TTL: d.TTL, IfVersion: d.IfVersion}
	if d.Flash {
		draft.Precedence = bundle.Flash
	} else if d.Urgent {
		draft.Precedence = bundle.Immediate
	}
	var err error
	if d.To == "" {
		err = u.bridge.permitted(u.id)
	} else {
		draft.To, err = u.routeItem(ctx, d)
	}
	if err != nil {
		return atak.Item{}, err
	}
	i, err := fieldreport.PutObject(ctx, u.session, draft)
	return itemOf(i), u.failed(err)
}

func (u *account) DeleteItem(ctx context.Context, d atak.ItemDraft) (atak.Item, error) {
	d.Body = nil
	return u.PutItem(ctx, d)
}

func (u *account) Items(ctx context.Context, space, key string) ([]atak.Item, error) {
	list, err := u.session.Talk().Items().List(ctx, space, key)
	list = slices.DeleteFunc(list, u.bridge.hidesItem)
	out := make([]atak.Item, len(list))
	for n, i := range list {
		out[n] = itemOf(i)
	}
	return out, u.failed(err)
}

func (u *account) Everybody(ctx context.Context) (atak.ConversationID, error) {
	in, err := u.session.Talk().Items().Everybody(ctx)
	return atak.ConversationID(in.String()), u.failed(err)
}
