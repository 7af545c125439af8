package archivecmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
	"outrider/offline/typed"
)

func archiveVerifyCmd(a *cli.App) *cobra.Command {
	var o compliance.Options
	var key string
	c := &cobra.Command{
		Use:   "verify DIR",
		Short: "Check an archive for tampering and damage",
		Long: `Verify reads a whole archive and reports changed, removed or inserted records,
even if the hash chain was recomputed, and attachments that differ from the
originals.

It reports up to when the archive is proven complete. On the archive user's
node, with that user logged in, that is now. Elsewhere it is the last signature,
at most an hour before the end. Compare the signing key's fingerprint with
"outrider user key NAME" on any node, or pass it with --key. Release 1 records
are unsigned until the archiver continues the archive.

Attachments are looked up by name in the archive's "attachments" directory, or
in --attachments, so a copied archive is checked against its own files.

It exits with 10 if verification fails. A deleted attachment, a last line cut
off by a power failure and pruned records are reported but do not fail it.`,
		Example: "  outrider archive verify /srv/archive\n  outrider archive verify /media/usb/archive --key \"48213 00917 55120 39044 71286 62035\"\n" +
			"  outrider archive verify /srv/archive --json",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Dir = args[0]
			if o.Trust, err = parseTrustedKey(key); err != nil {
				return err
			}
			return archiveVerify(cmd.Context(), a, o)
		},
	}
	archiveFlags(c, &o)
	keyFlag(c, &key)
	return c
}

// archiveFlags adds the flags that locate an archive's attachments and journal files.
func archiveFlags(c *cobra.Command, o *compliance.Options) {
	c.Flags().StringVar(&o.Attachments, "attachments", "", "directory of attachments (default: \"attachments\" in the archive)")
	c.Flags().StringVar(&o.Prefix, "prefix", compliance.DefaultPrefix, "prefix of the journal file names")
}

func keyFlag(c *cobra.Command, key *string) {
	c.Flags().StringVar(key, "key", "", "accept only signatures by this public key or fingerprint")
}

// parseTrustedKey parses --key, a public key or its 30-digit fingerprint, and returns a
// function that recognises that signer. It returns nil for an empty key.
func parseTrustedKey(key string) (func(compliance.Signer) bool, error) {
	if key == "" {
		return nil, nil
	}
	if digits := cli.OnlyDigits(key); len(digits) == 30 {
		return func(s compliance.Signer) bool { return cli.OnlyDigits(chat.Fingerprint(s.User, s.Key)) == digits }, nil
	}
	id, err := identity.ParseNodeID(strings.TrimSpace(typed.Plain(key))) // all public keys have the text form of a node ID
	if err != nil {
		return nil, cli.UsageError("--key takes six groups of five digits, as `outrider user key NAME` shows them, or the whole key")
	}
	return func(s compliance.Signer) bool { return s.Key == id.PublicKey() }, nil
}

// knownHead asks the node for the archive's last record. It returns nil if the node cannot say.
func knownHead(ctx context.Context, a *cli.App) *compliance.Head {
	c, err := a.Client()
	if err != nil {
		return nil
	}
	var q wire.ArchiveQueue
	if _, err := c.Call(ctx, http.MethodGet, "/v1/archive/queue", nil, &q); err != nil || q.Head.N == 0 {
		return nil
	}
	h, err := headOf(q)
	if err != nil {
		return nil
	}
	return &h
}

// verifyAll verifies the messages and the audit log.
func verifyAll(ctx context.Context, a *cli.App, o compliance.Options) (compliance.Report, error) {
	rep, err := compliance.Verify(o, knownHead(ctx, a), nil)
	if err == nil {
		err = rep.VerifyLogbook(o, compliance.Books...)
	}
	if err != nil {
		return rep, archiveError(err)
	}
	return rep, nil
}

func verdict(rep compliance.Report) string {
	if rep.Sound() {
		return "sound"
	}
	return "not what was written"
}

func archiveVerify(ctx context.Context, a *cli.App, o compliance.Options) error {
	rep, err := verifyAll(ctx, a, o)
	if err != nil {
		return err
	}
	if err := logAccess(ctx, a, o, action{kind: compliance.ActVerify, words: fmt.Sprintf("verified %d records: %s", rep.Records, verdict(rep))}); err != nil {
		_, _ = fmt.Fprintf(a.Err, "outrider: this check is not in the audit log: %s\n", cli.Clean(err.Error()))
	}
	if a.JSON {
		if rep.Findings == nil {
			rep.Findings = []compliance.Finding{}
		}
		out := map[string]any{"sound": rep.Sound(), "report": rep}
		if rep.Proof != nil {
			out["key"] = chat.Fingerprint(rep.Proof.By.User, rep.Proof.By.Key)
		}
		err = a.Emit(out)
	} else {
		showFaults(a.Printf, rep)
		a.Printf("%d records in %d files, %d attachments\n", rep.Records, rep.Files, rep.Attachments)
		if rep.Events > 0 {
			a.Printf("%d more in the audit log\n", rep.Events)
		}
		if rep.Removed > 0 {
			a.Printf("%d more were removed by retention, which the archive user has signed\n", rep.Removed)
		}
		showProof(ctx, a, rep, o.Trust != nil)
		err = a.WriteErr
	}
	if err == nil && !rep.Sound() {
		return &cli.Failure{Exit: cli.ExitFault, Code: "not_sound", Message: "the archive failed verification", Shown: a.JSON}
	}
	return err
}

// showFaults prints the findings of a verification with the given print function.
func showFaults(printf func(string, ...any), rep compliance.Report) {
	for _, f := range rep.Findings {
		printf("%s:%d: %s: %s\n", cli.Clean(f.File), f.Line, f.Code, cli.Clean(f.Text))
	}
	if rep.More > 0 {
		printf("%d more like these\n", rep.More)
	}
}

// showProof prints the evidence that no records are missing at the archive's end. keyGiven is
// set if the user gave --key.
func showProof(ctx context.Context, a *cli.App, rep compliance.Report, keyGiven bool) {
	switch p := rep.Proof; {
	case rep.Records == 0:
	case rep.EndKnown:
		a.Printf("the end is proven up to now: the node knows the same last record, %d\n", rep.Head.N)
	case p == nil:
		a.Printf("the end is not proven: there is no valid signature by the archive user. Records may be missing at the end, or the archive may have been rewritten.\n" +
			"Check it on the archive user's node with the archive user logged in; `outrider archive run` signs it there.\n")
	default:
		a.Printf("the end is proven up to %s: record %d, signed by the key %s\n", signedAt(p), p.N, chat.Fingerprint(p.By.User, p.By.Key))
		if more := rep.Head.N - p.N; more > 0 {
			a.Printf("%s since then, which no signature covers yet\n", cli.Plural(int(more), "record has come", "records have come"))
		}
		if name := keyOwner(ctx, a, p.By); name != "" {
			a.Printf("that is the key of %s\n", cli.Clean(name))
		} else if !keyGiven {
			a.Printf("compare the fingerprint with that from `outrider user key NAME` on a node of the network\n")
		}
	}
}

// signedAt formats the time of a signature, and notes if the signer's clock was untrusted.
func signedAt(p *compliance.Proof) string {
	at := p.At.UTC().Format("2006-01-02 15:04 UTC")
	if p.Clock == "unsynced" {
		at += " by an untrusted clock"
	}
	return at
}

// keyOwner asks the node for the name of the user with the given key. It returns "" if the node
// does not know, or nobody is logged in.
func keyOwner(ctx context.Context, a *cli.App, by compliance.Signer) string {
	c, err := a.Client()
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	people, err := c.People(ctx)
	if err != nil {
		return ""
	}
	for _, p := range people {
		if p.ID == by.User.String() && cli.OnlyDigits(p.Fingerprint) == cli.OnlyDigits(chat.Fingerprint(by.User, by.Key)) {
			return p.Label()
		}
	}
	return ""
}
