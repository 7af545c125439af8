package atak

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/atak/datapkg"
	"outrider/field-tests/scenario"
)

type args = map[string]any

// A tool is the library, driven call by call.
type tool struct {
	t   *testing.T
	ctx context.Context
	in  io.Writer
	out *bufio.Reader
}

func (s *station) tool(t *testing.T, ctx context.Context) *tool {
	t.Helper()
	dir := library(t)
	script, err := os.ReadFile(filepath.Join("client", "missions.mjs"))
	if err != nil {
		t.Fatal(err)
	}
	cert, key := s.enrol(t, ctx)
	cmd := exec.CommandContext(ctx, "node", "--input-type=module", "-e", string(script), "missions.mjs", fmt.Sprint(s.stream), fmt.Sprint(s.https), cert, key)
	var errs bytes.Buffer
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = dir, &errs, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatalf("node.js: %v; run `make setup`", err)
	}
	t.Cleanup(func() {
		in.Close()
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("client of %s: %.2000s\n%s", s.Name, &errs, s.Tail())
		}
	})
	return &tool{t, ctx, in, bufio.NewReader(out)}
}

// try makes a call, and fails unless its answer has all parts but those that begin with !.
func (c *tool) try(call []any, parts []string) (string, error) {
	c.t.Helper()
	err := json.NewEncoder(c.in).Encode(call)
	var answer string
	if err == nil {
		answer, err = c.out.ReadString('\n')
	}
	if err != nil {
		c.t.Fatal(err)
	}
	if strings.HasPrefix(answer, `{"error"`) || slices.ContainsFunc(parts, func(p string) bool {
		word, not := strings.CutPrefix(p, "!")
		return strings.Contains(answer, word) == not
	}) {
		return answer, fmt.Errorf("%v: want %q in %.3000s", call, parts, answer)
	}
	return answer, nil
}

func call(words ...any) []any { return words }

func (c *tool) now(call []any, parts ...string) string {
	c.t.Helper()
	answer, err := c.try(call, parts)
	if err != nil {
		c.t.Fatal(err)
	}
	return answer
}

func (c *tool) soon(call []any, parts ...string) (answer string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	var last error
	if scenario.Poll(ctx, "an answer", func() (bool, error) { answer, last = c.try(call, parts); return last == nil, nil }) != nil {
		c.t.Fatal(last)
	}
	return answer
}

// textOf returns the first text of a name in an answer.
func textOf(t *testing.T, answer, name string) string {
	t.Helper()
	m := regexp.MustCompile(`"` + name + `":"([^"]*)"`).FindStringSubmatch(answer)
	if m == nil {
		t.Fatalf("no %s in %s", name, answer)
	}
	return m[1]
}

var heard = call("Test.heard")

// The library's calls of missions, files and tracks at two nodes that are cut in between.
func TestMissionsAcrossACut(t *testing.T) {
	library(t)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	a, b := pair(t, ctx)
	alice, bob := a.tool(t, ctx), b.tool(t, ctx)
	for _, s := range []*station{a, b} {
		if err := scenario.Poll(ctx, "the other's keys", func() (bool, error) {
			_, err := s.API.Login(ctx, s.user, scenario.UserPassword)
			users, _ := s.API.Users(ctx)
			return len(users) == 2 && users[0].HasKeys && users[1].HasKeys, err
		}); err != nil {
			t.Fatal(err)
		}
	}
	alice.now(call("Test.position", "aa", "alice", 47.25))
	bob.now(call("Test.position", "bb", "bob", 46.5))
	bob.soon(heard, "47.25")

	const m = "Op North"
	guid := textOf(t, alice.now(call("Mission.create", m, args{"creatorUid": "aa", "description": "the ridge", "group": []string{"__ANON__"}}), `"token"`), "guid")
	bob.soon(heard, "t-x-m-n", guid)
	bob.soon(call("Mission.list", args{}), "the ridge")
	bob.now(call("Mission.subscribe", guid, args{"uid": "bb"}), "MISSION_SUBSCRIBER")
	bob.now(call("Mission.subscription", m, args{"uid": "bb"}), `"username":"bob"`)
	alice.soon(call("Mission.subscriptions", m), `"aa"`, `"bb"`)
	alice.now(call("Mission.subscriptionRoles", guid), "MISSION_OWNER", "MISSION_SUBSCRIBER")
	alice.now(call("Mission.contacts", m), `"callsign":"bob"`)
	alice.now(call("MissionLayer.create", m, args{"name": "Enemy", "type": "UID", "uid": "l1", "creatorUid": "aa"}))
	alice.now(call("Test.mark", "old", "OLD", args{"mission": m}))
	bob.soon(heard, `"OLD"`, "ADD_CONTENT")

	cut(t, ctx, a, b, true)
	alice.now(call("Test.mark", "tank", "TANK", args{"mission-guid": guid, "path": "l1"}))
	hash := textOf(t, alice.now(call("Test.upload", "orders.txt", "hold the ridge")), "Hash")
	alice.now(call("Mission.attachContents", m, args{"hashes": []string{hash}}), "orders.txt")
	alice.now(call("MissionLog.create", m, args{"content": "alice's line", "creatorUid": "aa"}))
	alice.now(call("MissionLayer.rename", guid, "l1", args{"name": "Armour", "creatorUid": "aa"}))
	bob.now(call("Mission.detachContents", m, args{"uid": "old"}))
	bob.now(call("Test.uploadInto", m, missionPackage(t)))
	line := textOf(t, bob.now(call("MissionLog.create", guid, args{"content": "bob's line", "creatorUid": "bb"})), "id")
	for uid, c := range map[string]*tool{"aa": alice, "bb": bob} {
		c.now(call("Mission.create", "Twice", args{"creatorUid": uid}))
		c.now(call("MissionLog.create", "Twice", args{"content": "made by " + uid, "creatorUid": uid}))
	}
	file, public := packageFile(t)
	alice.now(call("Test.publish", file, public))
	alice.soon(call("Mission.latestCots", m), "TANK", "OLD", "!packed")
	bob.now(call("Mission.get", m, args{"logs": true}), "!tank", "!orders", "!alice's line")
	cut(t, ctx, a, b, false)

	for _, c := range []*tool{alice, bob} {
		c.soon(call("Mission.get", guid, args{"logs": true}), `"tank"`, `"packed"`, "orders.txt", "sketch.txt", "alice's line", "bob's line", `!"old"`)
		c.soon(call("Mission.get", "Twice", args{"logs": true}), "made by aa", "made by bb")
		c.soon(call("MissionLayer.list", m), "Armour", `"tank"`)
		c.now(call("MissionLayer.latestFeats", m, "l1"), "TANK", "!packed")
		c.now(call("Mission.latestFeats", m), "TANK", "packed")
		c.now(call("Mission.changes", guid, args{"secago": 600}), "CREATE_MISSION", "REMOVE_CONTENT", hash)
		c.soon(call("Files.download", hash), "hold the ridge")
		c.soon(call("Mission.getArchive", m), "hold the ridge", "a sketch", "TANK", "MissionPackageManifest")
	}
	bob.soon(heard, `"TANK"`, "t-x-m-c-l", "t-x-m-c-h", "!b-f-t-r")
	alice.soon(heard, "REMOVE_CONTENT")
	bob.soon(call("Package.list", args{"tool": "public"}), public, `"SubmissionUser":"alice"`, "!"+hash)
	bob.soon(call("Files.download", public), "9405.cot")

	bob.now(call("MissionLog.update", m, args{"id": line, "content": "once more", "creatorUid": "bb"}), "once more") // the library leaves the id out, so it is a new entry
	bob.now(call("Test.logEntry", line), "bob's line")
	bob.now(call("MissionLog.delete", line))
	alice.now(call("MissionLayer.delete", m, args{"uid": []string{"l1"}, "creatorUid": "aa"}))
	alice.now(call("Mission.setRole", m, args{"clientUid": "bb", "username": "bob", "role": "MISSION_READONLY_SUBSCRIBER"}))
	bob.soon(call("Mission.role", m), "READONLY")
	if answer, _ := bob.try(call("Mission.delete", m, args{}), nil); !strings.Contains(answer, "MISSION_OWNER") {
		t.Errorf("a reader deletes: %s", answer)
	}
	bob.now(call("Mission.unsubscribe", m, args{"uid": "bb"}))
	alice.now(call("Mission.delete", guid, args{"creatorUid": "aa"}))
	bob.soon(heard, "t-x-m-d")
	bob.now(call("Mission.access", m), "false")

	roomsAreGroups(t, ctx, a, alice, bob)
	pageAndTracks(t, ctx, a, b, alice, bob)
	listsAndVideo(t, alice, bob)
	filesAndAttachments(t, alice, bob)
	checkEveryCallRan(t, alice, bob)
}

func missionPackage(t *testing.T) string {
	stale := time.Now().UTC().AddDate(9, 0, 0).Format(time.RFC3339)
	event := `<event version="2.0" uid="packed" type="b-m-p-s-m" how="h-e" time="2026-03-01T12:00:00Z" start="2026-03-01T12:00:00Z" stale="` + stale + `">` +
		`<point lat="48" lon="11" hae="0" ce="1" le="1"/><detail><contact callsign="packed"/></detail></event>`
	var b bytes.Buffer
	file := filepath.Join(t.TempDir(), "m.zip")
	err := datapkg.Make(&b, datapkg.Manifest{UID: "p2", Name: "m"}, []datapkg.File{{Path: "1/1.cot", Data: []byte(event)}, {Path: "2/sketch.txt", Data: []byte("a sketch")}})
	if err == nil {
		err = os.WriteFile(file, b.Bytes(), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// roomsAreGroups: a room is a group of its members, and its missions go with it.
func roomsAreGroups(t *testing.T, ctx context.Context, a *station, alice, bob *tool) {
	cli := func(words ...string) {
		t.Helper()
		if _, err := a.CLI(ctx, scenario.UserPassword+"\n", words...); err != nil {
			t.Fatal(err)
		}
	}
	cli("login", "alice", "--password-file", "-")
	cli("room", "create", "Patrol", "bob")
	alice.soon(call("Group.list"), `"Patrol"`, "__ANON__")
	alice.now(call("Mission.create", "Ours", args{"creatorUid": "aa", "group": "Patrol"}))
	bob.soon(call("Mission.get", "Ours", args{}), `"groups":["Patrol"]`)
	cli("room", "remove", "Patrol", "bob")
	bob.soon(call("Group.list"), "!Patrol")
	bob.now(call("Mission.list", args{}), "Twice", "!Ours")
}

// pageAndTracks: a file of a page user opens on the device, and a way is known everywhere.
func pageAndTracks(t *testing.T, ctx context.Context, a, b *station, alice, bob *tool) {
	if _, err := a.API.SendFile(ctx, "bob", "route.kml", strings.NewReader("<kml>north</kml>")); err != nil {
		t.Fatal(err)
	}
	offer := bob.soon(heard, "b-f-t-r", "route.kml.zip")
	bob.now(call("Files.download", textOf(t, offer, "sha256")), "<kml>north</kml>", "MissionPackageManifest")

	if err := a.API.Do(ctx, "PUT", "/v1/objects/bridge", args{"kind": "marker", "label": "the bridge", "points": [][]float64{{48, 11}}}, nil); err != nil {
		t.Fatal(err)
	}
	bob.soon(call("Query.single", "bridge"), "the bridge")
	bob.now(call("Mission.attachContents", "Twice", args{"uids": []string{"bridge"}}), "the bridge")
	alice.now(call("Test.position", "aa", "alice", 47.75))
	uid := textOf(t, bob.now(call("Contacts.list")), "uid")
	bob.soon(call("Query.historyFeats", uid, args{"secago": "600"}), "47.25", "47.75")
	bob.now(call("Query.singleFeat", uid), "47.75", "!47.25")
	bob.now(call("Export.export", args{"startTime": "2020-01-01T00:00:00Z", "format": "kml"}), "<gx:coord>11 47.25 0</gx:coord><gx:coord>11 47.75 0</gx:coord>")
	if _, err := b.CLI(ctx, scenario.UserPassword+"\n", "login", "bob", "--password-file", "-"); err != nil {
		t.Fatal(err)
	}
	if out, err := b.CLI(ctx, "", "location", "export", "--format", "geojson", "--since", "1h"); err != nil || !strings.Contains(out, "[[11,47.25],[11,47.75]]") || !strings.Contains(out, "the bridge") {
		t.Errorf("export: %s, %v", out, err)
	}
}
