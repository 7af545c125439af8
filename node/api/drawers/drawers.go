// Package drawers implements the HTTP endpoints for a conversation's saved files.
// Package api routes them, and API.md describes them.
package drawers

import (
	"io"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
)

// Routes returns the endpoints that transfer no file.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/drawer", httpd.Users, httpd.Compressed(list))
	t.Handle("GET /v1/drawer/search", httpd.Users, httpd.Compressed(search))
	t.Handle("POST /v1/drawer/save", httpd.Active, httpd.Compressed(save), httpd.PerItem("files"))
	t.Handle("POST /v1/drawer/move", httpd.Active, change(move))
	t.Handle("POST /v1/drawer/remove", httpd.Active, change(remove))
	t.Handle("POST /v1/drawer/folder", httpd.Active, change(moveFolder))
	t.Handle("POST /v1/drawer/keep", httpd.Active, change(keep))
	return t
}

func of(r *httpd.Request) chat.Drawers { return r.Session.Talk().(chat.Keeper).Drawers() }

// Changed tells whether an update is of a drawer.
func Changed(u chat.Update) bool {
	return u.Item != nil && content.IsSavedSpace(u.Item.Space) && u.Kind != chat.UpdateState
}

func view(e chat.Entry) wire.Entry {
	v := wire.Entry{
		ID: e.ID, In: e.In.String(), With: e.With.Name, Folder: e.Folder, Name: e.Name, Text: e.Text,
		By: e.By.ID.String(), ByName: e.By.Name, Saved: wire.At(e.Saved), Ends: wire.At(e.Ends),
	}
	if f := e.File; f != nil {
		v.File = &wire.File{Name: e.Name, Size: f.Size, MediaType: f.MediaType, Have: f.Have, Total: f.Total, Complete: f.Complete}
	}
	return v
}

func views(list []chat.Entry) []wire.Entry {
	out := make([]wire.Entry, len(list))
	for i, e := range list {
		out[i] = view(e)
	}
	return out
}

// named reads a query that names a conversation.
func named(r *httpd.Request, more ...string) (in identity.Conversation, q map[string]string, err error) {
	if q, err = r.Query(append(more, "to", "in")...); err == nil {
		in, err = r.Conversation(q["to"], q["in"])
	}
	return in, q, err
}

func list(r *httpd.Request) (any, error) {
	in, _, err := named(r)
	if err != nil {
		return nil, err
	}
	d, err := of(r).List(r.Context(), in)
	return wire.Drawer{
		In: in.String(), Folders: append([]string{}, d.Folders...), Entries: views(d.Entries), KeepDays: d.KeepDays, PolicyDays: d.PolicyDays, MayChange: d.MayChange,
	}, err
}

func search(r *httpd.Request) (any, error) {
	q, err := r.Query("q", "to", "in")
	var only identity.Conversation
	if err == nil && q["to"]+q["in"] != "" {
		only, err = r.Conversation(q["to"], q["in"])
	}
	if err != nil {
		return nil, err
	}
	found, err := of(r).Search(r.Context(), q["q"])
	found = slices.DeleteFunc(found, func(e chat.Entry) bool { return only.IsZero() && r.Hidden(e.In) || !only.IsZero() && e.In != only })
	return wire.Entries{Entries: views(found)}, err
}

func save(r *httpd.Request) (any, error) {
	var c wire.DrawerChange
	if err := r.Decode(&c); err != nil {
		return nil, err
	}
	id, err := chat.ParseMessageID(c.Message)
	if err != nil {
		return nil, err
	}
	e, err := of(r).Save(r.Context(), id, c.Folder, c.Name)
	return view(e), err
}

func change(do func(*httpd.Request, identity.Conversation, wire.DrawerChange) (any, error)) httpd.Handler {
	return httpd.Compressed(func(r *httpd.Request) (any, error) {
		var c wire.DrawerChange
		if err := r.Decode(&c); err != nil {
			return nil, err
		}
		in, err := r.Conversation(c.To, c.In)
		if err != nil {
			return nil, err
		}
		return do(r, in, c)
	})
}

func move(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	e, err := of(r).Move(r.Context(), in, c.ID, c.Folder, c.Name)
	return view(e), err
}

func remove(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	return nil, of(r).Remove(r.Context(), in, c.ID)
}

func moveFolder(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	return nil, of(r).MoveFolder(r.Context(), in, c.Was, c.Folder)
}

func keep(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	if c.Days == nil {
		return nil, &chat.Plain{Text: "days is needed; 0 keeps until an entry is removed", Is: chat.ErrInvalid}
	}
	return nil, of(r).Keep(r.Context(), in, *c.Days)
}

// Upload answers POST /v1/drawer/files.
func Upload(r *httpd.Request, mediaType string, file io.Reader) (wire.Entry, error) {
	in, q, err := named(r, "folder", "name")
	if err != nil {
		return wire.Entry{}, err
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return wire.Entry{}, err
	}
	e, err := of(r).Put(r.Context(), chat.FileDraft{To: in, Name: q["name"], MediaType: mediaType, Once: once}, q["folder"], file)
	return view(e), err
}

// Download opens what GET /v1/drawer/files/{id} answers with.
func Download(r *httpd.Request) (chat.File, io.ReadCloser, error) {
	in, _, err := named(r)
	if err != nil {
		return chat.File{}, nil, err
	}
	e, body, err := of(r).Open(r.Context(), in, r.PathValue("id"))
	f := chat.File{Size: uint64(len(e.Text))}
	if e.File != nil {
		f = *e.File
	}
	f.Name = e.Name
	return f, body, err
}
