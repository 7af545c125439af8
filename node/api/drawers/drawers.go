// Package drawers implements the HTTP endpoints for saved files. A drawer is the set of files
// and texts that a conversation keeps after their messages expire.
//
// Start with [Routes]. Package api mounts the routes, wraps [Upload] and [Download] in its
// limits for file transfers, and describes the endpoints in API.md.
package drawers

import (
	"io"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the endpoints that transfer no file.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/drawer", httpd.Users, httpd.Compressed(list)).Describe(httpd.Doc{
		Summary: "List saved files", Query: "to in", Response: wire.Drawer{},
		Text: "Returns `in`, `folders`, `entries`, `may_change`, and two retention periods: the conversation's `keep_days` and " +
			"the policy's `policy_days`. The shorter applies, and 0 is unlimited.",
	})
	t.Handle("GET /v1/drawer/search", httpd.Users, httpd.Compressed(search)).Describe(httpd.Doc{
		Summary: "Search saved files", Query: "q to in", Response: wire.Entries{},
		Text: "Returns the `entries` whose path contains all words of `q`, from all conversations unless one is named.",
	})
	t.Handle("POST /v1/drawer/save", httpd.Active, httpd.Compressed(save), httpd.PerItem("files")).Describe(httpd.Doc{
		Summary: "Save a message's text or file", Request: wire.DrawerChange{}, Response: wire.Entry{},
		Text: "Takes `message`, `folder` and `name`. Saves a text or a complete file that does not burn, and returns the entry. " +
			"A message is saved only once.",
	})
	t.Handle("POST /v1/drawer/move", httpd.Active, changeHandler(move)).Describe(httpd.Doc{
		Summary: "Move a saved file", Request: wire.DrawerChange{}, Response: wire.Entry{},
		Text: "Moves the entry `id` to `folder` and `name`, and returns it. Without `name` it keeps its name.",
	})
	t.Handle("POST /v1/drawer/remove", httpd.Active, changeHandler(remove)).Describe(httpd.Doc{
		Summary: "Remove a saved file", Request: wire.DrawerChange{},
		Text: "Erases the entry `id` for all members.",
	})
	t.Handle("POST /v1/drawer/folder", httpd.Active, changeHandler(moveFolder)).Describe(httpd.Doc{
		Summary: "Move a folder of saved files", Request: wire.DrawerChange{},
		Text: "Moves the folder `was` to `folder`. Without `was` it creates a folder. Without `folder` it removes one that has " +
			"no entries.",
	})
	t.Handle("POST /v1/drawer/keep", httpd.Active, changeHandler(setRetention)).Describe(httpd.Doc{
		Summary: "Set how long saved files are kept", Request: wire.DrawerChange{},
		Text: "Entries are erased `days` after they were saved, at most 3,650. With 0 they are never erased.",
	})
	return t
}

func drawersOf(r *httpd.Request) chat.Drawers { return r.Session.Talk().(chat.Keeper).Drawers() }

// Changed reports whether u changes the saved files of a conversation.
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

// parseConversationQuery parses a query that names a conversation by "to" or "in". otherParams
// lists the other parameters that are allowed.
func parseConversationQuery(r *httpd.Request, otherParams ...string) (in identity.Conversation, q map[string]string, err error) {
	if q, err = r.Query(append(otherParams, "to", "in")...); err == nil {
		in, err = r.Conversation(q["to"], q["in"])
	}
	return in, q, err
}

func list(r *httpd.Request) (any, error) {
	in, _, err := parseConversationQuery(r)
	if err != nil {
		return nil, err
	}
	d, err := drawersOf(r).List(r.Context(), in)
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
	found, err := drawersOf(r).Search(r.Context(), q["q"])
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
	e, err := drawersOf(r).Save(r.Context(), id, c.Folder, c.Name)
	return view(e), err
}

// changeHandler returns a handler that decodes a wire.DrawerChange, resolves its conversation
// and passes both to apply.
func changeHandler(apply func(*httpd.Request, identity.Conversation, wire.DrawerChange) (any, error)) httpd.Handler {
	return httpd.Compressed(func(r *httpd.Request) (any, error) {
		var c wire.DrawerChange
		if err := r.Decode(&c); err != nil {
			return nil, err
		}
		in, err := r.Conversation(c.To, c.In)
		if err != nil {
			return nil, err
		}
		return apply(r, in, c)
	})
}

func move(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	e, err := drawersOf(r).Move(r.Context(), in, c.ID, c.Folder, c.Name)
	return view(e), err
}

func remove(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	return nil, drawersOf(r).Remove(r.Context(), in, c.ID)
}

func moveFolder(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	return nil, drawersOf(r).MoveFolder(r.Context(), in, c.Was, c.Folder)
}

// setRetention sets after how many days the entries of a drawer are erased.
func setRetention(r *httpd.Request, in identity.Conversation, c wire.DrawerChange) (any, error) {
	if c.Days == nil {
		return nil, &chat.Plain{Text: "days is needed; 0 keeps until an entry is removed", Is: chat.ErrInvalid}
	}
	return nil, drawersOf(r).Keep(r.Context(), in, *c.Days)
}

// Upload stores file as a saved file, for POST /v1/drawer/files.
func Upload(r *httpd.Request, mediaType string, file io.Reader) (wire.Entry, error) {
	in, q, err := parseConversationQuery(r, "folder", "name")
	if err != nil {
		return wire.Entry{}, err
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return wire.Entry{}, err
	}
	e, err := drawersOf(r).Put(r.Context(), chat.FileDraft{To: in, Name: q["name"], MediaType: mediaType, Once: once}, q["folder"], file)
	return view(e), err
}

// Download opens a saved file or text, for GET /v1/drawer/files/{id}. The caller closes the reader.
func Download(r *httpd.Request) (chat.File, io.ReadCloser, error) {
	in, _, err := parseConversationQuery(r)
	if err != nil {
		return chat.File{}, nil, err
	}
	e, body, err := drawersOf(r).Open(r.Context(), in, r.PathValue("id"))
	f := chat.File{Size: uint64(len(e.Text))}
	if e.File != nil {
		f = *e.File
	}
	f.Name = e.Name
	return f, body, err
}
