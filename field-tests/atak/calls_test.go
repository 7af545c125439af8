package atak

import (
	"encoding/json"
	"strings"
	"testing"
)

// callsNotRun are the library's calls that TestMissionsAcrossACut does not make, with the reason.
var callsNotRun = map[string]string{
	"Credentials":    "the tests of enrolment have them",
	"OAuth":          "the tests of enrolment have them",
	"Files.list":     "this version sends no request",
	"MissionLog.get": "this version fails before it asks",
}

// checkEveryCallRan fails if the library has a call that no tool has made.
func checkEveryCallRan(t *testing.T, tools ...*tool) {
	runs := map[string]int{}
	for _, c := range tools {
		var answer struct{ Value map[string]int }
		if err := json.Unmarshal([]byte(c.now(call("Test.runs"), "Mission.create")), &answer); err != nil {
			t.Fatal(err)
		}
		for name, n := range answer.Value {
			runs[name] += n
		}
	}
	for name, n := range runs {
		part, _, _ := strings.Cut(name, ".")
		if n == 0 && callsNotRun[name] == "" && callsNotRun[part] == "" {
			t.Errorf("got no call of %s, want one or a reason in callsNotRun", name)
		}
	}
	t.Logf("the library has %d calls", len(runs))
}

func listsAndVideo(t *testing.T, alice, bob *tool) {
	bob.soon(call("Subscription.list", args{"sortBy": "CALLSIGN", "direction": "ASCENDING", "page": -1, "limit": -1}), `"username":"alice"`)
	bob.now(call("Group.update", []args{{"name": "__ANON__", "direction": "OUT", "active": true}}))
	alice.now(call("MissionLayer.create", "Twice", args{"name": "Routes", "type": "UID", "uid": "l2", "creatorUid": "aa"}))
	alice.now(call("Test.layerIsEmpty", "Twice", "/Routes/"), "true")

	video := args{"uuid": "v1", "active": true, "alias": "Drone", "feeds": []args{{"active": true, "alias": "Drone", "url": "rtsp://cam.test/live"}}}
	alice.now(call("Video.create", video), "rtsp://cam.test/live")
	bob.soon(call("Video.list"), "Drone")
	video["alias"] = "Mast"
	bob.now(call("Video.update", video), "Mast")
	alice.soon(call("Video.get", "v1"), "Mast")
	alice.now(call("Video.delete", "v1"))
	bob.soon(call("Video.list"), "!Mast")

	for _, unsupported := range [][]any{
		{"Injectors.list"}, {"Injectors.get", "u"}, {"Injectors.create", args{"uid": "u"}}, {"Injectors.delete", args{"uid": "u"}},
		{"Repeater.list"}, {"Repeater.period"}, {"Repeater.delete", "u"},
	} {
		if answer, err := alice.try(unsupported, nil); err == nil || !strings.Contains(answer, "404") {
			t.Errorf("%v: got %s, want status 404", unsupported, answer)
		}
	}
}

func filesAndAttachments(t *testing.T, alice, bob *tool) {
	alice.now(call("Files.config"), "uploadSizeLimit")
	alice.now(call("Files.count"), `"Count"`, `!"data":0`)
	for _, remove := range []string{"Files.delete", "Files.adminDelete"} {
		hash := textOf(t, alice.now(call("Test.upload", "draft.txt", remove)), "Hash")
		alice.now(call("Files.meta", hash), "draft.txt")
		alice.now(call(remove, hash))
		alice.now(call("Package.list", args{"name": "draft"}), `"resultCount":0`)
	}
	for name, dest := range map[string]args{"all": {"group": "__ANON__"}, "direct": {"callsign": "bob"}, "mission": {"mission": "Twice"}} {
		hash := textOf(t, alice.now(call("Test.upload", name+".txt", "attached for "+name)), "Hash")
		alice.now(call("Test.mark", name, name, dest, []string{hash}))
		bob.soon(call("Files.download", hash), "attached for "+name)
	}
}
