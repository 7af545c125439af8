package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
)

// findVerbs builds the verbs of "outrider inbox" for many messages.
type findVerbs struct{ *app }

func (v findVerbs) all() []*cobra.Command {
	return []*cobra.Command{v.search(), v.export(), v.empty()}
}

// whomQuery names a person, group:TITLE or room:TITLE in a query.
func whomQuery(word string) url.Values {
	to, in := whom(word)
	if in != "" {
		return url.Values{"in": {in}}
	}
	return url.Values{"to": {to}}
}

func (v findVerbs) search() *cobra.Command {
	var in, before string
	var limit int
	c := &cobra.Command{
		Use: "search WORD...", Short: "Find messages by their words", Args: cobra.MinimumNArgs(1), Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
		Long: `Search lists the messages that have all the words, the newest first. It looks in
texts, names of files and notes of positions. Case and accents do not count.
Nothing counts as read. With - for WORD the words are read from standard input.`,
		Example: "  outrider inbox search bridge north\n  outrider inbox search ford --in group:Convoy",
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 1 || limit > 200 {
				return usageError("--limit: 1 to 200 messages")
			}
			words, err := v.textOf(args)
			if err != nil {
				return err
			}
			q := url.Values{}
			if in != "" {
				q = whomQuery(in)
			}
			q["q"], q["limit"], q["before"] = []string{words}, []string{strconv.Itoa(limit)}, []string{before}
			var out wire.Found
			return v.do(cmd.Context(), http.MethodGet, "/v1/search?"+q.Encode(), nil, &out, func() {
				messageVerbs(v).lines(wire.Messages{Messages: out.Messages}, "no message has these words")
				if out.Next != "" {
					v.printf("there are older ones: add --before %s\n", out.Next)
				}
			})
		},
	}
	c.Flags().StringVar(&in, "in", "", "only with this person, or in group:TITLE or room:TITLE")
	c.Flags().IntVar(&limit, "limit", 50, "how many messages")
	c.Flags().StringVar(&before, "before", "", "go on where a search has ended")
	return c
}

func (v findVerbs) export() *cobra.Command {
	var format, output string
	var force bool
	c := &cobra.Command{
		Use: "export WHOM", Short: "Write a conversation to a file", Args: cobra.ExactArgs(1), Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
		Long: `Export writes your conversation with a person, group:TITLE or room:TITLE to standard
output or to --output. What it writes is not sealed, and does not end when the
messages do. Messages that burn are left out. Files are named and not included.`,
		Example: "  outrider inbox export bravo\n  outrider inbox export group:Convoy --format html --output convoy.html",
		RunE: func(cmd *cobra.Command, args []string) error {
			if v.json && output == "-" && !cmd.Flags().Changed("format") {
				format = "json"
			}
			switch {
			case format != "txt" && format != "html" && format != "json":
				return usageError("--format: txt, html or json")
			case v.json && output == "-" && format != "json":
				return usageError("with --json, --format %s needs --output", format)
			}
			q := whomQuery(args[0])
			_, east := time.Now().Zone()
			q["format"], q["tz"] = []string{format}, []string{strconv.Itoa(east / 60)}
			return v.download(cmd.Context(), "/v1/export?"+q.Encode(), output, force)
		},
	}
	c.Flags().StringVar(&format, "format", "txt", "txt, html or json")
	c.Flags().StringVarP(&output, "output", "o", "-", "the file to write; - is standard output")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file")
	return c
}

func (v findVerbs) download(ctx context.Context, path, output string, force bool) error {
	c, err := v.client()
	if err != nil {
		return err
	}
	resp, err := c.request(ctx, http.MethodGet, path, "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if output == "-" {
		if _, err := io.Copy(v.out, resp.Body); err != nil {
			return c.transportError(ctx, err)
		}
		return nil
	}
	n, err := writeWhole(output, resp, force)
	if err != nil {
		return err
	}
	if v.json {
		return v.emit(map[string]any{"path": output, "bytes": n})
	}
	v.printf("%s, %s, not sealed\n", clean(output), bytesText(n))
	return nil
}

func (v findVerbs) empty() *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "empty WHOM --yes", Short: "Shred a conversation's messages on this node", Args: cobra.ExactArgs(1), Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict, exitBusy),
		Long: `Empty shreds your messages with a person, group:TITLE or room:TITLE on this node,
unread ones too. It cannot be undone. Other people and your other devices keep
theirs. Your own messages stay until all their readers have them.`,
		Example: "  outrider inbox empty bravo --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				return usageError("emptying cannot be undone: add --yes")
			}
			var in wire.Whom
			in.To, in.In = whom(args[0])
			var out wire.Emptied
			return v.do(cmd.Context(), http.MethodPost, "/v1/empty", in, &out, func() {
				kept := ""
				if out.Kept > 0 {
					kept = fmt.Sprintf("; kept %d of yours, still on the way", out.Kept)
				}
				v.printf("shredded on this node: %d%s\n", out.Removed, kept)
			})
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "do it")
	return c
}

func (v messageVerbs) forward() *cobra.Command {
	var f sendFlags
	c := v.verb(&cobra.Command{
		Use: "forward MESSAGE TO", Short: "Send a text, file or position on to somebody", Args: cobra.ExactArgs(2),
		Long: `Forward sends a copy to a person, group:TITLE or room:TITLE, as your own message.
It does not name the author. A message that burns is not forwarded.`,
	}, func(ctx context.Context, path string, args []string) (err error) {
		var in wire.Forwarding
		in.To, in.In = whom(args[0])
		if in.Precedence, _, err = f.parse(); err != nil {
			return err
		}
		return v.post(ctx, path+"/forward", f, in)
	}, "group:Convoy")
	c.Flags().StringVarP(&f.precedence, "precedence", "p", "", "routine (default), priority, immediate or flash")
	c.Flags().StringVar(&f.once, "once", "", "name this act: repeated under the same name it sends nothing twice")
	return c
}
