package compliance

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	archive "outrider/offline/compliance"
)

// A day is the officer's, who is keeper and works at one box.
type day struct {
	*stage
	ctx context.Context
	at  *scenario.Box
}

// TestOfficersDay: the archiver starts late, on the archive of the first version. The officer
// searches while it runs, holds, lets retention work after a pause, moves to another node and
// exports. In the end the logbook tells all that.
func TestOfficersDay(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	d := &day{stage: newStage(t), ctx: ctx}
	d.at = d.charlie
	d.Must(os.CopyFS(d.out, os.DirFS("../../offline/compliance/testdata/e654c43")))
	d.says("12 records in 2 files, 1 attachments", "verify")
	for _, step := range []func(){d.morning, d.inquiry, d.retention, d.move, d.exports, d.account} {
		step()
	}
}

func (d *day) as(b *scenario.Box, args ...string) string {
	d.t.Helper()
	out, err := b.CLI(d.ctx, scenario.UserPassword+"\n", args...)
	d.Must(err)
	return out
}

func (d *day) admin(args ...string) {
	d.t.Helper()
	_, err := d.alpha.CLI(d.ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
	d.Must(err)
}

func (d *day) ask(verb string, args ...string) (string, error) {
	return d.at.CLI(d.ctx, "", append([]string{"compliance", verb, d.out}, args...)...)
}

// says runs a command on the archive, whose answer must have a text.
func (d *day) says(want, verb string, args ...string) string {
	d.t.Helper()
	out, err := d.ask(verb, args...)
	if err != nil || !strings.Contains(out, want) {
		d.t.Fatalf("%s %v: no %q in\n%s%v", verb, args, want, out, err)
	}
	return out
}

func (d *day) refuses(want, verb string, args ...string) {
	d.t.Helper()
	if out, err := d.ask(verb, args...); err == nil || !strings.Contains(err.Error(), want) {
		d.t.Fatalf("%s %v: no refusal with %q: %s%v", verb, args, want, out, err)
	}
}

// written waits until a file of the archive has a text. Asking would fill the logbook.
func (d *day) written(book archive.Book, text string) {
	d.t.Helper()
	path := filepath.Join(d.out, "receivedMessages.log")
	if book != "" {
		path = filepath.Join(d.out, "logbook", fmt.Sprintf("receivedMessages.%s.log", book))
	}
	d.Await(text+" in "+path, func() (bool, error) {
		b, err := os.ReadFile(path)
		return bytes.Contains(b, []byte(text)), err
	})
}

// archiver runs one until stop is called.
func (d *day) archiver() (stop func()) {
	cmd := exec.CommandContext(d.ctx, d.at.Bin, "--dir", d.at.Dir, "compliance", "run", "keeper", "--out", d.out, "--password-file", "-")
	cmd.Stdin, cmd.Stderr = strings.NewReader(scenario.UserPassword+"\n"), d.t.Output()
	d.Must(cmd.Start())
	return func() {
		d.Must(cmd.Process.Signal(syscall.SIGTERM))
		d.Must(cmd.Wait())
	}
}

func (d *day) once(more ...string) {
	d.t.Helper()
	d.as(d.at, append([]string{"compliance", "run", "keeper", "--out", d.out, "--password-file", "-", "--once"}, more...)...)
}

// found returns the records of a search.
func (d *day) found(args ...string) (out []*archive.Record) {
	d.t.Helper()
	for line := range strings.Lines(d.says("", "search", append(args, "--json")...)) {
		r, err := archive.Parse([]byte(strings.TrimSpace(line)))
		d.Must(err)
		out = append(out, r)
	}
	return out
}

func (d *day) texts(want string, args ...string) {
	d.t.Helper()
	var got []string
	for _, r := range d.found(args...) {
		if r.MsgType == archive.TypeText {
			got = append(got, r.Message)
		}
	}
	if slices.Sort(got); strings.Join(got, "|") != want {
		d.t.Fatalf("search %v: %q, want %s", args, got, want)
	}
}

// arrives waits until bob has a text, and returns its id there.
func (d *day) arrives(text string) (id string) {
	d.t.Helper()
	d.Await("bob to have "+text, func() (bool, error) {
		inbox, err := d.bravo.API.Inbox(d.ctx)
		for _, m := range inbox {
			if m.Words() == text {
				id = m.ID
			}
		}
		return id != "", err
	})
	return id
}

const (
	forThree = "=Fuel at the <b>bridge</b>"
	forTwo   = "move at first light"
)

// morning is what there is to record. The room is older than the archive, which does not run yet.
func (d *day) morning() {
	d.Must(d.alpha.HostUser(d.ctx, "carol"))
	d.bravo.API.ShowRooms()
	for _, name := range []string{"carol", "alice"} {
		d.as(d.alpha, "login", name, "--password-file", "-")
	}
	d.person(d.ctx, d.alpha, "bob")
	d.person(d.ctx, d.alpha, "carol")
	d.as(d.alpha, "room", "create", "Convoy", "bob", "carol")
	d.as(d.alpha, "send", "room:Convoy", "before the archive")
	d.arrives("before the archive")
	d.designate(d.ctx)

	d.as(d.alpha, "send", "room:Convoy", forThree)
	d.Must(d.bravo.API.Do(d.ctx, "POST", "/v1/messages/"+d.arrives(forThree)+"/read", nil, nil))
	d.as(d.alpha, "room", "remove", "Convoy", "carol")
	d.as(d.alpha, "send", "room:Convoy", forTwo)
	d.Must(d.bravo.API.Do(d.ctx, "POST", "/v1/messages/"+d.arrives(forTwo)+"/read", nil, nil))
	alice := d.person(d.ctx, d.bravo, "alice")
	_, err := d.bravo.API.SendFile(d.ctx, alice, "route.kmz", bytes.NewReader(route))
	d.Must(err)
	d.Must(d.bravo.API.Do(d.ctx, "POST", "/v1/users/"+alice+"/key", map[string]any{"fingerprint": d.digits(alice), "verified": true}, nil))
	d.admin("config", "push", "default", "--location", "off")
	d.Await("keeper's node to know", func() (bool, error) {
		v, err := readers(d.ctx, d.charlie)
		return len(v) == 1, err
	})
}

func (d *day) digits(user string) string {
	known, err := d.bravo.API.Users(d.ctx)
	d.Must(err)
	return known[slices.IndexFunc(known, func(u scenario.User) bool { return u.ID == user })].Fingerprint
}

func (d *day) inquiry() {
	stop := d.archiver()
	for _, text := range []string{forThree, forTwo, "route.kmz", `"keyverify"`, `"msgtype":4001`} {
		d.written("", text)
	}
	d.written(archive.Reads, `"n":2,`)
	d.as(d.at, "login", "keeper", "--password-file", "-")

	d.texts(forThree, "--user", "carol")
	d.texts(forThree+"|"+forTwo, "--conversation", "convoy")
	d.texts(forThree, "--find", "FUEL", "--since", "2026-01-03")
	if len(d.found("--since", "2026-01-02", "--until", "2026-01-02", "--find", "RÉPORT fuel")) == 0 {
		d.t.Error("nothing is found on one day, or with other accents")
	}
	d.texts("Fuel report 1|Fuel report 3", "--conversation", "mora+lindqvist", "--until", "2026-01-02 10:04")
	d.says("could see it:\n  alice\n  bob\n  carol\nread by bob, ", "show", d.found("--find", "bridge")[0].MessageID)
	if out := d.says("could see it:\n  alice\n  bob\n", "show", fmt.Sprint(d.found("--find", "first light")[0].Outrider.N)); strings.Contains(out, "carol") {
		d.t.Errorf("after her removal: %s", out)
	}
	d.says("key of alice", "search", "--user", "bob")

	d.refuses("no user or conversation", "hold", "morra")
	d.says("inquiry 12", "hold", "mora", "--why", "inquiry 12")
	if out, err := d.alpha.CLI(d.ctx, "", "compliance", "release", d.out, "mora"); err == nil || !strings.Contains(err.Error(), "only an archive user") {
		d.t.Errorf("alice releases: %s %v", out, err)
	}
	stop()
}

// retention comes after a pause, in which the network goes on.
func (d *day) retention() {
	d.says("the archiver has stopped", "lacks")
	d.admin("revoke", "user", "carol")
	d.as(d.alpha, "send", "bob", "during the pause")
	d.Await("what happened in the pause", func() (bool, error) {
		d.once("--keep-days", "30")
		out, err := d.ask("log", "network")
		return bytes.Contains(d.journal(), []byte("during the pause")) && strings.Contains(out, "carol: revoked") && strings.Contains(out, "forbids positions"), err
	})
	if old := d.found("--until", "2026-01-03"); len(old) != 6 || slices.ContainsFunc(old, func(r *archive.Record) bool { return r.Sender != "mora" }) {
		d.t.Fatalf("%d old records stay, and 6 are held", len(old))
	}
	d.says("0 records removed", "prune", "--before", "2026-01-03")

	d.onACopy(func() {
		d.Must(os.RemoveAll(filepath.Join(d.out, "logbook"))) // and the hold with it
		d.refuses("holds may be missing", "prune", "--before", "2026-01-03")
	})
	d.onACopy(func() { // as it will be when today's records are old
		d.says("they record room membership", "prune", "--before", time.Now().UTC().AddDate(0, 0, 2).Format(time.DateOnly))
		d.says("files and 1 reads", "log", "acts")
		d.says("removed by retention", "verify")
		d.texts("", "--conversation", "Convoy")
	})

	d.says("no legal holds", "release", "mora")
	d.says("6 records removed, with 1 file", "prune", "--before", "2026-01-03")
	d.Must(filepath.WalkDir(d.out, func(path string, e os.DirEntry, err error) error {
		if b, _ := os.ReadFile(path); bytes.Contains(bytes.ToLower(b), []byte("fuel report")) || bytes.Equal(b, []byte("blue route\n")) { // a folder reads as nothing
			d.t.Errorf("%s has what was removed", path)
		}
		return err
	}))
}

func (d *day) onACopy(do func()) {
	whole := d.out
	d.out = d.t.TempDir()
	d.Must(os.CopyFS(d.out, os.DirFS(whole)))
	do()
	d.out = whole
}

// move takes the archiver to Bravo. What is said in between reaches both nodes.
func (d *day) move() {
	sheet := filepath.Join(d.t.TempDir(), "sheet.txt")
	d.as(d.charlie, "user", "sheet", "--file", sheet, "--password-file", "-")
	d.as(d.bravo, "user", "restore", "--words-file", sheet, "--password-file", "-")
	d.as(d.bravo, "login", "keeper", "--password-file", "-")
	d.Await("alice to know both of keeper's devices", func() (bool, error) {
		known, err := d.alpha.API.Users(d.ctx)
		return slices.ContainsFunc(known, func(u scenario.User) bool { return u.ID == d.keeper && u.Devices == 2 }), err
	})
	gets := func(text string) {
		d.as(d.alpha, "send", "room:Convoy", text)
		d.Await(text, func() (bool, error) { d.once(); return bytes.Contains(d.journal(), []byte(text)), nil })
	}
	gets("while moving")
	d.Must(d.charlie.Stop())
	d.Must(os.Rename(d.out, d.out+"-moved"))
	d.at, d.out = d.bravo, d.out+"-moved"
	gets("after the move")
	d.texts(forThree+"|after the move|"+forTwo+"|while moving", "--conversation", "Convoy")
	d.says("the archiver moved from node", "lacks")
	d.says("nothing is known to be missing", "lacks")
}

func (d *day) exports() {
	to := d.t.TempDir()
	rows, err := csv.NewReader(strings.NewReader(d.says("", "export", "--user", "carol", "--find", "fuel", "--format", "csv"))).ReadAll()
	if err != nil || len(rows) != 2 || rows[1][5] != "'"+forThree || strings.Join(rows[1][12:], ": ") != "Convoy: alice, bob, carol" {
		d.t.Errorf("the table: %q %v", rows, err)
	}

	d.says("1 record in", "export", "--find", "route.kmz", "--format", "eml", "--to", filepath.Join(to, "mails"))
	raw, err := os.ReadFile(filepath.Join(to, "mails", "0000001.eml"))
	d.Must(err)
	m, err := mail.ReadMessage(bytes.NewReader(raw))
	d.Must(err)
	if readers, err := m.Header.AddressList("To"); err != nil || len(readers) != 1 || readers[0].Name != "alice" || len(raw) < len(route) {
		d.t.Errorf("the mail: %v %v, %d bytes", m.Header, err, len(raw))
	}

	pages := []string{"--conversation", "Convoy", "--format", "html", "--to", filepath.Join(to, "pages")}
	d.says("records in", "export", pages...)
	d.refuses("already exists", "export", pages...)
	for name, want := range map[string]string{"index.html": d.digits(d.keeper), "conversation-1-1.html": "read by <bdi>bob"} {
		if b, err := os.ReadFile(filepath.Join(to, "pages", name)); err != nil || !bytes.Contains(b, []byte(want)) {
			d.t.Errorf("no %q in %s: %s %v", want, name, b, err)
		}
	}
}

// account is given on a machine without a node.
func (d *day) account() {
	d.at = scenario.NewRig(d.t).Alone("elsewhere", d.at.Bin, "127.0.0.1", nil)
	d.says("12 more were removed by retention", "verify", "--key", d.digits(d.keeper))
	d.says("could see it:\n  alice\n  bob\n  carol\n", "show", d.found("--find", "bridge")[0].MessageID)
	var acts []string
	for line := range strings.Lines(d.says("", "log", "acts", "--json")) {
		var r struct{ Sender, Message string }
		d.Must(json.Unmarshal([]byte(line), &r))
		acts = append(acts, r.Sender+" "+r.Message)
	}
	for _, want := range []string{
		"keeper started the archiver", "keeper searched for records of carol", "keeper looked at record", "keeper held mora: inquiry 12", "keeper stopped the archiver",
		"keeper removed 6 records, 0 files", "keeper released mora: inquiry 12", "keeper removed 6 records, 1 files", "keeper exported records in Convoy as html", " verified ",
	} {
		i := slices.IndexFunc(acts, func(a string) bool { return strings.HasPrefix(a, want) })
		if i < 0 {
			d.t.Fatalf("%q does not follow in the logbook: %q", want, acts)
		}
		acts = acts[i+1:]
	}
}
