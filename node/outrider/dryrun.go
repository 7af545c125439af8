package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/offline/typed"
)

// A dryRun lists what a command would remove. It only reads.
type dryRun func(ctx context.Context, a *app, args []string) ([]string, error)

func lookUp[T any](ctx context.Context, a *app, path string) (out T, err error) {
	c, err := a.client()
	if err == nil {
		_, err = c.call(ctx, http.MethodGet, path, nil, &out)
	}
	return out, err
}

func dryDestroy(_ context.Context, a *app, _ []string) ([]string, error) {
	dir, err := a.dir()
	if err != nil || !holdsNode(dir) {
		return nil, err
	}
	id, network := home.NameOf(dir)
	return []string{fmt.Sprintf("the node %s of network %q in %s, with all keys and messages, and its backups on this machine", short(id), network, dir)}, nil
}

func dryEmpty(ctx context.Context, a *app, args []string) ([]string, error) {
	c, err := a.client()
	if err != nil {
		return nil, err
	}
	with, err := findConversation(ctx, c, args[0])
	if err != nil {
		return nil, err
	}
	for count, q := 0, (url.Values{"limit": {"200"}}); ; {
		var page wire.Messages
		if _, err := c.call(ctx, http.MethodGet, "/v1/conversations/"+url.PathEscape(with.ID)+"/messages?"+q.Encode(), nil, &page); err != nil {
			return nil, err
		}
		if count += len(page.Messages); len(page.Messages) == 0 {
			return []string{fmt.Sprintf("%s with %s, except yours that are still on the way", plural(count, "message", "messages"), with.With.Name)}, nil
		}
		q.Set("before", page.Messages[0].ID)
	}
}

func dryMessage(ctx context.Context, a *app, args []string) ([]string, error) {
	path, err := messagePath(ctx, a, args[0], "")
	if err != nil {
		return nil, err
	}
	m, err := lookUp[wire.Message](ctx, a, path)
	what := m.ID
	if m.File != nil {
		what = m.File.Name
	} else if m.Text != nil {
		what = *m.Text
	}
	return []string{fmt.Sprintf("the message %q from %s", shorten(what), m.From.Name)}, err
}

func dryRoom(ctx context.Context, a *app, args []string) ([]string, error) {
	r, err := lookUp[wire.Room](ctx, a, roomPath(args[0], ""))
	return []string{fmt.Sprintf("the %s %s, for %s", roomWord(r), r.Title, plural(len(r.Members), "member", "members"))}, err
}

func drySavedRemove(ctx context.Context, a *app, args []string) ([]string, error) {
	e, err := findSaved(ctx, a, args[0], args[1])
	return []string{entryPath(e.Entry) + ", for everybody"}, err
}

func drySavedKeep(ctx context.Context, a *app, args []string) (items []string, err error) {
	days, err := strconv.ParseUint(strings.TrimSuffix(args[1], "d"), 10, 16)
	if err != nil {
		return nil, usageError("DAYS is a number, such as 90")
	}
	d, err := lookUp[wire.Drawer](ctx, a, "/v1/drawer?"+whomQuery(args[0]).Encode())
	for _, e := range d.Entries {
		switch end := e.Saved.AddDate(0, 0, int(days)); {
		case days == 0:
		case end.Before(time.Now()):
			items = append(items, entryPath(e)+" at once")
		default:
			items = append(items, entryPath(e)+" on "+end.Format(time.DateOnly))
		}
	}
	return items, err
}

func dryMap(ctx context.Context, a *app, args []string) (items []string, err error) {
	all, err := lookUp[wire.Maps](ctx, a, "/v1/maps")
	for _, m := range all.Maps {
		if m.Name == args[0] {
			items = append(items, fmt.Sprintf("the map %s, %s", m.Name, bytesText(m.Size)))
		}
	}
	return items, err
}

func dryFederation(ctx context.Context, a *app, args []string) (items []string, err error) {
	all, err := lookUp[wire.Agreements](ctx, a, "/v1/federation")
	for _, v := range all.Agreements {
		if typed.SameName(v.Name, args[0]) {
			items = append(items, fmt.Sprintf("the agreement with %s (%s, until %s), in both networks", v.Name, v.State, v.Until.Format(time.DateOnly)))
		}
	}
	return items, err
}

func dryRefuse(ctx context.Context, a *app, args []string) (items []string, err error) {
	all, err := lookUp[wire.Enrolments](ctx, a, "/v1/network/enrolments")
	for _, e := range all.Enrolments {
		if (e.ID == args[0] || typed.SameName(e.Name, args[0])) && len(e.Users)+len(e.Nodes) > 0 {
			items = append(items, fmt.Sprintf("the join link of %s, with %s and %s", e.Name, plural(len(e.Users), "user key", "user keys"), plural(len(e.Nodes), "node", "nodes")))
		}
	}
	return items, err
}

func dryObject(ctx context.Context, a *app, args []string) (items []string, err error) {
	all, err := lookUp[wire.Objects](ctx, a, "/v1/objects")
	for _, o := range all.Objects {
		if o.ID == args[0] {
			items = append(items, fmt.Sprintf("the %s %q of %s, for everybody", o.Kind, o.Label, o.AuthorName))
		}
	}
	return items, err
}

func dryCamera(ctx context.Context, a *app, args []string) (items []string, err error) {
	all, err := lookUp[wire.Cameras](ctx, a, "/v1/cameras")
	for _, c := range all.Cameras {
		if c.Name == args[0] {
			items = append(items, "the camera "+c.Name+", with its tokens")
		}
	}
	return items, err
}

func dryWithdraw(ctx context.Context, a *app, args []string) (items []string, err error) {
	all, err := lookUp[wire.TAKClients](ctx, a, "/v1/atak/clients")
	for _, c := range all.Clients {
		if strings.EqualFold(c.ID, args[0]) {
			items = append(items, fmt.Sprintf("the TAK certificate of %s from %s", c.Name, c.Since.Format(time.DateOnly)))
		}
	}
	return items, err
}

// withDryRun gives --dry-run to an irreversible command whose endpoint has no preview.
func (a *app) withDryRun(list dryRun, c *cobra.Command) *cobra.Command {
	run, dry := c.RunE, c.Flags().Bool("dry-run", false, "show what would be removed, and change nothing")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*dry {
			return run(cmd, args)
		}
		items, err := list(cmd.Context(), a, args)
		if err != nil {
			return err
		}
		if a.json {
			return a.emit(map[string]any{"dry_run": true, "would_remove": append([]string{}, items...)})
		}
		if len(items) == 0 {
			items = []string{"nothing"}
		}
		for _, item := range items {
			a.printf("would remove %s\n", clean(item))
		}
		return a.werr
	}
	return c
}
