package usercmd

import (
	"context"
	"fmt"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// codeFlags holds the flags of "user code".
type codeFlags struct {
	adminFile, link, linkPasswordFile, ttl string
}

func userCodeCmd(a *cli.App) *cobra.Command {
	var f codeFlags
	c := &cobra.Command{
		Use:   "code NAME",
		Short: "Create a setup code for the web app",
		Long: `Code creates a one-time setup code with which a user sets a password in the web
app. The node must be running. The code is valid until it is used, it expires or
the node stops.

A new name creates a user on this node. For an existing user of this node it
replaces a forgotten password: the user gets a new key, others see that it has
changed, and earlier messages stay unreadable. A recovery sheet avoids that; see
"outrider user sheet".

It needs an admin key on this node, or a join link from an admin.`,
		Example:     "  outrider user code bravo\n  outrider user code bravo --for 1h\n  outrider user code bravo --link bravo.orc --link-password-file bravo.pw",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return userCode(cmd.Context(), a, args, f)
		},
	}
	fl := c.Flags()
	fl.StringVar(&f.ttl, "for", "15m", "how long the code is valid, 1m to 24h")
	fl.StringVar(&f.link, "link", "", "read a join link from this file; - is standard input")
	cli.PasswordFlag(c, &f.adminFile, "admin-password-file", "the admin password")
	cli.PasswordFlag(c, &f.linkPasswordFile, "link-password-file", "the link's password")
	return c
}

// userCode creates a setup code, authorised by a join link or by the admin password.
func userCode(ctx context.Context, a *cli.App, args []string, f codeFlags) error {
	d, err := cli.ParseSpan(f.ttl, time.Minute, 24*time.Hour)
	switch {
	case err != nil:
		return cli.UsageError("--for %q: %v", cli.Shorten(f.ttl), err)
	case f.link == "" && len(args) == 0:
		return cli.UsageError("give a name, or --link, which names the user")
	}
	ttl := int64(d / time.Second)
	q := wire.NewCode{TTLS: &ttl}
	if f.link != "" {
		if err := codeLink(ctx, a, f, &q, args); err != nil {
			return err
		}
	} else {
		if err := provision.MustAdmin(ctx, a); err != nil {
			return cli.WithHint(err, "not_admin", "or use a join link from an admin: outrider user code --link FILE")
		}
		admin, err := a.Password(ctx, f.adminFile, "Admin password")
		if err != nil {
			return err
		}
		q.Name, q.AdminPassword = args[0], string(admin)
	}
	var out wire.Code
	return a.Do(ctx, http.MethodPost, "/v1/codes", q, &out, func() { showCode(a, out) })
}

// codeLink reads the join link and its password into q. If name is not empty, the link must be
// for that user.
func codeLink(ctx context.Context, a *cli.App, f codeFlags, q *wire.NewCode, name []string) error {
	var args []string
	file := f.link
	if file == "-" {
		args, file = []string{"-"}, ""
	}
	link, err := a.ReadLink(ctx, args, file, f.linkPasswordFile == "")
	if err != nil {
		return err
	}
	password, err := a.LinkPassword(ctx, link, f.linkPasswordFile, "Password of the link")
	if err != nil {
		return err
	}
	if len(name) > 0 {
		f, err := deeplink.Open(ctx, link.Frame, password)
		if err != nil {
			return provision.Explain(err)
		}
		j, err := deeplink.ParseJoin(f)
		if err != nil {
			return provision.Explain(err)
		}
		if j.User != "" && !typed.SameName(j.User, name[0]) && identity.UserID(j.Delegate.Subject).String() != name[0] {
			return &cli.Failure{Exit: cli.ExitConflict, Code: "other_user", Message: fmt.Sprintf("the link is for %s, not for %s; no code was made", j.User, cli.Shorten(name[0]))}
		}
	}
	q.Link, q.LinkPassword = deeplink.Link(link.Frame), string(password)
	return nil
}

func showCode(a *cli.App, c wire.Code) {
	if c.NewKey {
		a.Printf("%s is already on this node. The code makes a NEW key: others see that it has changed,\nand earlier messages stay unreadable.\n", cli.Clean(c.Name))
	}
	a.Printf("code for %s: %s\nvalid once, until %s\n", cli.Clean(c.Name), cli.Clean(c.Code), cli.When(c.Expires.Time))
	at := func(url string) string { return cli.Clean(strings.SplitN(url, "#", 2)[0]) }
	switch {
	case c.URL != "":
		a.Printf("enter it at %s\n", at(c.URL))
		a.ShowQR(c.URL)
	case c.LocalURL != "":
		a.Printf("enter it at %s on this machine\n", at(c.LocalURL))
	default:
		a.Printf("The web app is off, so the code cannot be entered. Turn it on, restart the node\nand create a new code.\n")
		a.Next("outrider config set page.listen 127.0.0.1")
	}
}

func userPasswordCmd(a *cli.App) *cobra.Command {
	var oldFile, newFile string
	var endSheet, endAll bool
	c := &cobra.Command{
		Use:   "password",
		Short: "Change your password",
		Long: `Password sets a new password of at least 12 characters and re-keys your messages
on this node. The old password no longer decrypts them, even with an old copy of
the keystore. Your other sessions end. If someone may know the old password, add
--end-all: your tokens, TAK certificates and linked devices end too. A hardened
network implies --end-all and --end-sheet.

Anyone who had both the old password and a copy of this disk also has your
recovery phrase. --end-sheet stops the phrase from decrypting the messages here.
Only a new key (outrider user code) stops them from impersonating you.`,
		Example:     "  outrider user password\n  outrider user password --end-all --end-sheet\n  outrider user password --old-password-file old.pw --password-file new.pw",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			before := ownCredentials(cmd.Context(), a)
			warnOfEnding(cmd.Context(), a, before, endAll)
			old, err := a.Password(cmd.Context(), oldFile, "Current password")
			if err != nil {
				return err
			}
			p, err := a.NewPassword(cmd.Context(), newFile, "New password")
			if err != nil {
				return err
			}
			q := wire.NewPassword{Old: string(old), Password: string(p), EndSheet: endSheet, EndAll: endAll}
			return a.Do(cmd.Context(), http.MethodPost, "/v1/password", q, nil, func() {
				a.Printf("the password is changed\n")
				showRemainingAccess(a, before, ownCredentials(cmd.Context(), a))
			})
		},
	}
	c.Flags().BoolVar(&endAll, "end-all", false, "also end your tokens, TAK certificates and linked devices")
	c.Flags().BoolVar(&endSheet, "end-sheet", false, "stop the recovery phrase from decrypting messages on this node")
	cli.PasswordFlag(c, &oldFile, "old-password-file", "the current password")
	cli.PasswordFlag(c, &newFile, "password-file", "the new password")
	return c
}

func userSheetCmd(a *cli.App) *cobra.Command {
	var passwordFile, file string
	c := &cobra.Command{
		Use:   "sheet",
		Short: "Create your recovery sheet",
		Long: `Sheet asks for your password and writes your recovery phrase: 24 words that
restore your key if you forget the password. On this node they also restore your
messages. Anyone with the phrase can act as you, so print the sheet, lock it
away and delete the file.

The file is printable HTML, or text if its name ends in .txt. Without --file the
phrase goes to standard output. Make a new sheet after a key change.`,
		Example:     "  outrider user sheet --file sheet.html\n  outrider user sheet",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			password, err := a.Password(cmd.Context(), passwordFile, "Password")
			if err != nil {
				return err
			}
			return issueSheet(cmd.Context(), a, password, file)
		},
	}
	c.Flags().StringVar(&file, "file", "", "write the recovery sheet to this new file, readable only by its owner")
	cli.PasswordFlag(c, &passwordFile, "password-file", "the password")
	return c
}

// issueSheet fetches the logged-in user's recovery phrase, and writes it to file, or to
// standard output if file is empty.
func issueSheet(ctx context.Context, a *cli.App, password []byte, file string) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	var s wire.Sheet
	raw, err := c.Call(ctx, http.MethodPost, "/v1/recovery", wire.Password{Password: string(password)}, &s)
	if err != nil {
		return err
	}
	if file == "" {
		return a.Answer(raw, func() { a.Printf("%s", sheetText(s)) })
	}
	if err := writeSheet(file, s); err != nil {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "no_file", Message: "sheet: " + err.Error()}
	}
	if a.JSON {
		return a.Emit(map[string]string{"file": file})
	}
	a.Printf("written to %s: print it, lock it away, delete the file\n", cli.Clean(file))
	return a.WriteErr
}

// writeSheet writes a recovery sheet to a new file: as text if the name ends in .txt, and
// otherwise as HTML. It never overwrites a file.
func writeSheet(file string, s wire.Sheet) (err error) {
	f, err := cli.CreateSheet(file)
	if err != nil {
		return err
	}
	if strings.HasSuffix(file, ".txt") {
		_, err = f.WriteString(sheetText(s))
	} else {
		err = sheetPage.Execute(f, map[string]any{"S": s, "Words": strings.Fields(s.Words)})
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

func sheetText(s wire.Sheet) string {
	var b strings.Builder
	b.WriteString("Recovery sheet of " + cli.Clean(s.Name) + ", network " + cli.Clean(s.Network) + "\n\n")
	for i, w := range strings.Fields(s.Words) {
		b.WriteString(cli.Clean(w))
		if i%6 == 5 {
			b.WriteString("\n")
		} else {
			b.WriteString(" ")
		}
	}
	b.WriteString("\nAnyone with these words can impersonate this user. Store them securely.\nTo use them: outrider user restore, or in the web app, \"I have a recovery sheet\".\n")
	return b.String()
}

var sheetPage = template.Must(template.New("sheet").Parse(`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>Recovery sheet</title><style>
body{font:14pt/1.5 sans-serif;margin:2cm}ol{columns:3;font:16pt/2 monospace;padding-left:2em}p{max-width:34em}
</style></head><body>
<h1>Recovery sheet</h1>
<p>User <strong>{{.S.Name}}</strong>, network <strong>{{.S.Network}}</strong><br>{{.S.UserID}}</p>
<ol>{{range .Words}}<li>{{.}}</li>{{end}}</ol>
<p>Anyone with these words can impersonate this user. Store them securely, and delete the file this was printed from.</p>
<p>To use them: on a node of the network <code>outrider user restore</code>, or in its web app “I have a recovery sheet”.
Each word can be cut to its first four letters.</p>
</body></html>
`))

func userRestoreCmd(a *cli.App) *cobra.Command {
	var wordsFile, passwordFile string
	c := &cobra.Command{
		Use:   "restore",
		Short: "Set a new password with a recovery phrase",
		Long: `Restore recovers a user's key from the recovery phrase and sets a new password
of at least 12 characters. On the node where the sheet was made, the messages
become readable again. On another node of the network, it adds the user there
with the same key.`,
		Example:     "  outrider user restore\n  outrider user restore --words-file sheet.words --password-file new.pw",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, _ []string) error {
			words, err := a.SheetWords(cmd.Context(), wordsFile)
			if err != nil {
				return err
			}
			p, err := a.NewPassword(cmd.Context(), passwordFile, "New password")
			if err != nil {
				return err
			}
			return restoreUser(cmd.Context(), a, words, p)
		},
	}
	c.Flags().StringVar(&wordsFile, "words-file", "", "read the recovery phrase or sheet from this file; - is standard input")
	cli.PasswordFlag(c, &passwordFile, "password-file", "the new password")
	return c
}

// restoreUser restores a user's key from the recovery phrase, and saves the session that the
// node returns, which logs the user in.
func restoreUser(ctx context.Context, a *cli.App, words string, password []byte) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	var out wire.Session
	raw, err := c.Call(ctx, http.MethodPost, "/v1/recovery/restore", wire.Restore{Words: words, Password: string(password)}, &out)
	if err != nil {
		return err
	}
	if out.Token != "" && len(out.Token) <= cli.TokenMax {
		if err := a.SaveToken(c.Dir, out.Token); err != nil {
			return err
		}
	}
	return a.Answer(raw, func() { a.Printf("%s has a new password and is logged in\n", cli.Clean(out.Name)) })
}
