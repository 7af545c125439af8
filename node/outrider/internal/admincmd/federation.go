package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/federation"
	"outrider/offline/typed"
)

// FederationCmd returns "outrider federation", which manages agreements that let the users of
// two networks talk.
func FederationCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "federation",
		Short: "Federate with another network for a limited time",
		Long: `Two networks federate through an agreement that an admin of each signs, for
chosen security groups and a limited time. One admin makes an offer, the other
accepts it, and the first accepts the answer. Each does so on the node that will
be the federation gateway. The chosen users can then message each other as
NAME@NETWORK and share a room. All other users stay invisible.`,
		Example: "  outrider federation offer --group recce --for 3d --out offer.txt\n  outrider federation list",
	}
	c.AddCommand(federationOfferCmd(a), federationAcceptCmd(a), federationListCmd(a), a.WithDryRun(dryFederation, federationPartCmd(a)))
	return c
}

// termsFlags holds the flags that "federation offer" and "federation accept" share. One admin
// signs an offer, the other signs an answer to it, and the two make an agreement. The API calls
// the text of an offer or answer a paper, and a network's gateway node its border.
type termsFlags struct {
	wire.AgreementTerms
	// span is the text of --for. out is the path of the output file, and adminFile is the path
	// of the file that holds the admin password.
	span, out, adminFile string
}

// add registers the flags on c, with defaultOut as the default of --out.
func (f *termsFlags) add(c *cobra.Command, defaultOut string) {
	c.Flags().StringSliceVar(&f.Groups, "group", nil, "a security `GROUP` that takes part; the group default is everyone in no other")
	c.Flags().StringVar(&f.span, "for", "", "the `TIME` for which it is valid, such as 12h or 3d; at most 366d")
	c.Flags().StringSliceVar(&f.Addresses, "address", nil, "an `ADDRESS` at which the other gateway reaches this node (default: its own)")
	c.Flags().StringVar(&f.out, "out", defaultOut, "the new `FILE` for the other admin")
	cli.PasswordFlag(c, &f.adminFile, "admin-password-file", "the admin password")
}

// readSpan parses --for into ForS.
func (f *termsFlags) readSpan() error {
	if f.span == "" {
		return nil
	}
	d, err := cli.ParseSpan(f.span, time.Minute, federation.MaxSpan)
	f.ForS = int64(d / time.Second)
	if err != nil {
		return cli.UsageError("--for: %v", err)
	}
	return nil
}

// sign asks for the admin password and posts the terms to the API path, where the node signs
// them. If saveFile is set, sign saves the resulting offer or answer to the output file.
func (f *termsFlags) sign(ctx context.Context, a *cli.App, path string, saveFile bool, show func(wire.AgreementPaper)) error {
	if _, err := os.Lstat(f.out); saveFile && err == nil { // check before anything is signed
		return &cli.Failure{Exit: cli.ExitConflict, Code: "exists", Message: cli.Clean(f.out) + " already exists", Hint: "name a new file with --out"}
	}
	password, err := a.Password(ctx, f.adminFile, "Admin password")
	if err != nil {
		return err
	}
	f.AdminPassword = string(password)
	c, err := a.Client()
	if err != nil {
		return err
	}
	var v wire.AgreementPaper
	raw, err := c.Call(ctx, http.MethodPost, path, f.AgreementTerms, &v)
	if err == nil && saveFile {
		err = cli.NewFile(f.out, func(w io.Writer) error { _, err := io.WriteString(w, v.Paper); return err })
	}
	if err != nil {
		return err
	}
	return a.Answer(raw, func() { show(v) })
}

// printHandOver tells the admin to pass the output file and its verification code to the other admin.
func (f *termsFlags) printHandOver(a *cli.App, v wire.AgreementPaper) {
	a.Printf("give %s to the other admin, and tell them its code by voice: %s\n", cli.Clean(f.out), v.PaperCode)
}

func federationOfferCmd(a *cli.App) *cobra.Command {
	var f termsFlags
	c := &cobra.Command{
		Use:   "offer --group GROUP --for TIME",
		Short: "Write an offer for another network's admin",
		Long: `Offer writes a file for another network's admin. Nothing changes until you
accept their answer. The file names this network, the security groups, this node
and its addresses, but no user. A new agreement replaces an earlier one with the
same network; conversations continue.`,
		Example:     "  outrider federation offer --group recce --for 3d --out offer.txt",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(f.Groups) == 0 || f.span == "" {
				return cli.UsageError("say who takes part and for how long, such as --group default --for 3d")
			}
			if err := f.readSpan(); err != nil {
				return err
			}
			return f.sign(cmd.Context(), a, "/v1/federation/offer", true, func(v wire.AgreementPaper) {
				a.Printf("%s", sideText("we", v.Ours, true))
				f.printHandOver(a, v)
				a.Next("outrider federation accept ANSWER")
			})
		},
	}
	f.add(c, "offer.txt")
	return c
}

func federationAcceptCmd(a *cli.App) *cobra.Command {
	var f termsFlags
	c := &cobra.Command{
		Use:   "accept FILE",
		Short: "Sign another admin's offer, or their answer to yours",
		Long: `Accept shows what the other admin signed and asks for the code that they tell
you by voice, because anyone can create a file with their network's name.
Accepting an offer needs your own security groups and produces an answer to
return; --for can shorten the agreement. Messages flow once both admins have
accepted and the gateways can reach each other.`,
		Example:     "  outrider federation accept offer.txt --group convoy --out answer.txt\n  outrider federation accept answer.txt",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.readSpan(); err != nil {
				return err
			}
			return acceptPaper(cmd.Context(), a, args[0], &f)
		},
	}
	f.add(c, "answer.txt")
	c.Flags().StringVar(&f.Code, "code", "", "the `CODE` that the other admin has told you")
	c.Flags().StringVar(&f.Name, "name", "", "the `NAME` after the @ for their users (default: their network's name)")
	c.Flags().BoolVar(&f.DryRun, "dry-run", false, "show what would be signed, and sign nothing")
	return c
}

// readAgreementFile returns the offer or answer in a file in canonical form, without anything
// that editors or email have added.
func readAgreementFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: err.Error()}
	}
	defer file.Close()
	var paper federation.Agreement
	raw, err := io.ReadAll(io.LimitReader(file, federation.MaxPaper+1))
	if err == nil {
		paper, err = federation.ReadPaper(raw)
	}
	switch {
	case err != nil:
		return "", &cli.Failure{Exit: cli.ExitUsage, Code: "bad_file", Message: cli.Clean(path) + ": " + err.Error(), Hint: "ask the other admin for the file again"}
	case paper.Answer.Root == nil:
		return federation.Paper(paper.Offer), nil
	}
	return federation.Paper(paper.Offer, paper.Answer), nil
}

// acceptPaper shows the terms of the offer or answer in the file at path, asks for the other
// admin's verification code, and signs.
func acceptPaper(ctx context.Context, a *cli.App, path string, f *termsFlags) (err error) {
	if f.Paper, err = readAgreementFile(path); err != nil {
		return err
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	preview, v := f.AgreementTerms, wire.AgreementPaper{}
	preview.DryRun = true
	raw, err := c.Call(ctx, http.MethodPost, "/v1/federation/accept", preview, &v)
	if err != nil {
		return err
	}
	terms := sideText("they", *v.Theirs, false) + sideText("we", v.Ours, true)
	if f.DryRun {
		return a.Answer(raw, func() { a.Printf("%snothing was signed\n", terms) })
	}
	if !a.JSON {
		fmt.Fprint(a.Err, terms)
	}
	if f.Code == "" {
		line, err := a.AskLine(ctx, "The code that the other admin has told you")
		if err != nil {
			return err
		}
		f.Code = typed.Plain(string(line))
	}
	return f.sign(ctx, a, "/v1/federation/accept", v.Answers, func(v wire.AgreementPaper) {
		a.Printf("signed: their people are NAME@%s here\n", cli.Clean(v.Name))
		if v.Answers {
			f.printHandOver(a, v)
		}
		a.Next("outrider federation list")
	})
}

// sideText describes one network's side of an agreement. If withUserCount is set, the text
// includes the number of users.
func sideText(label string, s wire.AgreementSide, withUserCount bool) string {
	text := fmt.Sprintf("%-5s %s (%.8s), until %s\n      groups %s", label, cli.Clean(s.Name), s.Network, cli.When(s.Until.Time), cli.Clean(strings.Join(s.Groups, ", ")))
	if withUserCount {
		text += fmt.Sprintf(": %d can write now", s.People)
	}
	text += fmt.Sprintf("\n      gateway %.8s at %s\n", s.Border, cli.Clean(cmp.Or(strings.Join(s.Addresses, ", "), "no address: outgoing connections only")))
	if s.Archived {
		text += "      this network archives all messages under the agreement\n"
	}
	return text
}

// agreementStates maps the API's agreement states to display texts.
var agreementStates = map[string]string{
	"in_force":         "active",
	"ended":            "expired",
	"parted":           "ended by an admin of this network",
	"they_parted":      "ended by an admin of theirs",
	"signer_removed":   "ended: the admin who signed it was removed",
	"border_revoked":   "ended: one of its gateways was revoked",
	"archive_changed":  "suspended: this network's archive is not the one that was agreed to; make a new agreement",
	"archive_outdated": "suspended: this network's archive user must log in once on a node of this version",
	"too_many":         "suspended: the chosen groups have more than 250 people",
	"policies_lost":    "suspended until this node has its policies again",
}

// agreementText describes an agreement and the contact between its gateways.
func agreementText(g wire.Agreement) string {
	text := fmt.Sprintf("%s: %s\n", cli.Clean(g.Name), cmp.Or(agreementStates[g.State], cli.Clean(g.State)))
	switch {
	case g.Untold:
		return text + "      their gateway has not confirmed that yet; this node keeps trying\n"
	case g.State != "in_force":
		return text
	}
	text += sideText("they", g.Theirs, true) + sideText("we", g.Ours, true)
	switch {
	case g.Contact:
		text += fmt.Sprintf("      the gateways are in contact: %s sent, %s received\n", cli.BytesText(int64(g.SentBytes)), cli.BytesText(int64(g.ReceivedBytes)))
	case g.BorderHere && !g.LastContact.IsZero():
		text += "      no contact with their gateway since " + cli.When(g.LastContact.Time) + "; messages are queued\n"
	case g.BorderHere:
		text += "      no contact yet: has their admin accepted, and can one gateway reach the other's address?\n"
	}
	if g.PortBusy {
		text += "      this node's port is taken: see federation.listen\n"
	}
	return text
}

func federationListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List the agreements and their state",
		Long:        "List shows the newest agreement with each network. On the federation gateway it\nalso shows whether the other gateway is connected.",
		Example:     "  outrider federation list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var v wire.Agreements
			return a.Do(cmd.Context(), http.MethodGet, "/v1/federation", nil, &v, func() {
				for _, g := range v.Agreements {
					a.Printf("%s", agreementText(g))
				}
				if len(v.Agreements) == 0 {
					a.Printf("this network has no agreement with another\n")
				}
			})
		},
	}
}

// federationPartCmd returns "federation end".
func federationPartCmd(a *cli.App) *cobra.Command {
	var adminFile string
	c := &cobra.Command{
		Use:     "end NETWORK",
		Aliases: []string{"part"},
		Short:   "End an agreement early",
		Long: `End terminates the agreement in both networks, on each node as the command
reaches it. Any full admin of either network can run it on their own node.
Delivered messages stay with their recipients. A new agreement federates the
networks again.`,
		Example:     "  outrider federation end hawk",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := a.Password(cmd.Context(), adminFile, "Admin password")
			if err != nil {
				return err
			}
			var v wire.Agreement
			return a.Do(cmd.Context(), http.MethodPost, "/v1/federation/part", wire.AgreementTerms{Name: args[0], AdminPassword: string(password)}, &v, func() { a.Printf("%s", agreementText(v)) })
		},
	}
	cli.PasswordFlag(c, &adminFile, "admin-password-file", "the admin password")
	return c
}

// dryFederation lists, for --dry-run, the agreements that "federation end" would end.
func dryFederation(ctx context.Context, a *cli.App, args []string) (items []string, err error) {
	all, err := cli.LookUp[wire.Agreements](ctx, a, "/v1/federation")
	for _, v := range all.Agreements {
		if typed.SameName(v.Name, args[0]) {
			items = append(items, fmt.Sprintf("the agreement with %s (%s, until %s), in both networks", v.Name, v.State, v.Until.Format(time.DateOnly)))
		}
	}
	return items, err
}
