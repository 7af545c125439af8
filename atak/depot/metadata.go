package depot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"mime"
	"net/http"
	"slices"
	"strings"

	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

var errNotUploader = &mission.Refusal{Status: http.StatusForbidden, Text: "only the user who uploaded it can change or remove it"}

func (h Depot) metadata(w http.ResponseWriter, r *http.Request) error {
	f, err := h.findFile(r.Context(), "hash", r.PathValue("hash"))
	if err != nil {
		return err
	}
	return WriteJSON(w, "application/json", f.Metadata(0))
}

// setMetadata sets a file's tool, media type, keywords or expiration.
func (h Depot) setMetadata(w http.ResponseWriter, r *http.Request) error {
	body, err := marti.ReadBody(r.Body)
	if err = cmp.Or(err, allowCopying(w)); err != nil {
		return err
	}
	ctx, hash, q := r.Context(), hashOf(r), marti.QueryOf(r)
	switch strings.ToLower(r.PathValue("what")) {
	case "tool":
		return h.setTool(ctx, hash, string(body))
	case "mimetype":
		return h.editFile(ctx, hash, func(f *mission.File) { f.Type = string(body) })
	case "keywords":
		var words []string
		if json.Unmarshal(body, &words) != nil {
			return bad("the body is a JSON list of keywords")
		}
		return h.editFile(ctx, hash, func(f *mission.File) { f.Meta.SetKeywords(words) })
	case "expiration":
		if q.Get("expiration") == "" {
			return bad("give the parameter expiration, in seconds since 1970, or -1")
		}
		return h.editFile(ctx, hash, func(f *mission.File) { f.Meta.Expires = max(q.Int("expiration"), 0) })
	}
	return bad("a file's tool, mimetype, keywords and expiration can be set")
}

// setTool makes an upload public, which lists it in its rooms, or private. Clients mark every file
// that they send to somebody as private, so that does not withdraw a published file.
func (h Depot) setTool(ctx context.Context, hash, tool string) error {
	f, err := h.Spool.Find(hash)
	if err != nil {
		return err
	}
	if tool != "public" && tool != "private" {
		return bad("the tool is public or private")
	}
	f.Meta.Tool = ""
	err = h.Spool.change(hash, func(f *Entry) { f.Tool, f.Meta.Tool = tool, "" })
	if err != nil || tool == "private" {
		return err
	}
	return h.publishToGroups(ctx, f)
}

// editFile changes the description of the user's upload, and of the user's entries for it.
func (h Depot) editFile(ctx context.Context, hash string, edit func(*mission.File)) error {
	found, err := h.findFile(ctx, "hash", hash)
	if err != nil {
		return err
	}
	trial := mission.File{Type: PackageType, Meta: found.Meta}
	edit(&trial)
	if err := cmp.Or(trial.Meta.Check(h.Now()), checkMediaType(trial.Type)); err != nil {
		return err
	}
	listings, err := h.listingsOf(ctx, hash)
	if err != nil {
		return err
	}
	listings = slices.DeleteFunc(listings, func(l mission.Listing) bool { return !l.Mine })
	if len(listings) == 0 && !h.isOwnUpload(hash) {
		return errNotUploader
	}
	for _, l := range listings {
		edit(&l.File)
		if err := l.Save(ctx); err != nil {
			return err
		}
	}
	err = h.Spool.change(hash, func(e *Entry) {
		f := fileOf(*e)
		edit(&f)
		e.Type, e.Meta = f.Type, f.Meta
	})
	if errors.Is(err, ErrNotFound) { // the spool keeps an upload only for a day
		return nil
	}
	return err
}

func checkMediaType(kind string) error {
	if _, _, err := mime.ParseMediaType(kind); err != nil || len(kind) > maxFileName {
		return bad("mimetype is a media type such as image/jpeg")
	}
	return nil
}

func (h Depot) isOwnUpload(hash string) bool {
	f, err := h.Spool.Find(hash)
	return err == nil && f.Sender == "" && !f.Meta.Expired(h.Now())
}

func (h Depot) listingsOf(ctx context.Context, hash string) ([]mission.Listing, error) {
	listings, err := h.Missions().Listings(ctx)
	return slices.DeleteFunc(listings, func(l mission.Listing) bool { return l.Hash != hash }), err
}

// remove deletes a file from the spool, and withdraws the user's entries for it, except from missions.
func (h Depot) remove(_ http.ResponseWriter, r *http.Request) error {
	ctx, hash := r.Context(), hashOf(r)
	if _, _, err := h.describe(ctx, hash); err != nil {
		return err
	}
	listings, err := h.listingsOf(ctx, hash)
	if err != nil {
		return err
	}
	onlyInMissions := len(listings) > 0 && listings[0].Mission != "" && !h.isOwnUpload(hash)
	others, err := h.withdraw(ctx, hash)
	err = cmp.Or(err, h.Spool.remove(hash))
	for _, l := range listings {
		if l.Attached && l.Mine {
			err = cmp.Or(err, l.Withdraw(ctx))
		}
		others = others || l.Attached && !l.Mine
	}
	switch {
	case err != nil:
		return err
	case others:
		return errNotUploader
	case onlyInMissions:
		return &mission.Refusal{Status: http.StatusConflict, Text: "the file belongs to a mission: remove it from the mission's contents"}
	}
	return nil
}
