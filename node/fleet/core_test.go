package fleet

import (
	"bytes"
	"errors"
	"path"
	"strings"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/node/fleet/note/notetest"
)

var coreFiles = map[string]string{
	"core.toml": "[core]\nservers = [\"127.0.0.1:4222\"]\nseed_file = \"core/node.seed\"\npins = [\"" + strings.Repeat("A", 43) + "=\"]\n",
	"node.seed": "the node's secret",
}

func TestOnlyItsNodeReadsCoreCredentials(t *testing.T) {
	for i := range byte(16) {
		key := identity.PrivateKeyFromSeed([32]byte{i})
		o := note.Order{Number: 7, Core: must(packCore(key.Public().NodeID(), coreFiles))}
		core, files, err := unpackCore(key, o)
		if err != nil || string(files[core.SeedFile]) != coreFiles["node.seed"] || bytes.Contains(o.Core.Secrets, files[core.SeedFile]) {
			t.Fatalf("%+v, %q, %v", core, files, err)
		}
		if _, _, err := unpackCore(identity.PrivateKeyFromSeed([32]byte{i, 1}), o); err == nil {
			t.Error("another node reads them")
		}
	}
}

func TestCoreAccessIsAllOrNothing(t *testing.T) {
	if _, err := new(updater).settingsOf(note.Order{Set: map[string]string{"core.seed_file": `"state"`}}); err == nil {
		t.Error("plain settings can name a file")
	}
	given, set := must(config.Parse([]byte(coreFiles["core.toml"]))), map[string]string{}
	for _, key := range config.CoreAccess() {
		set[key] = given.Value(key)
	}
	file := config.Default()
	pushed := must(merge(file, nil, set))
	if c, _ := file.With(pushed); c.Core.SeedFile != given.Core.SeedFile {
		t.Errorf("in force: %+v", c.Core)
	}
	if left := must(merge(file, pushed, must(new(updater).settingsOf(note.Order{Set: map[string]string{coreSection: ""}})))); len(left) > 0 {
		t.Errorf("after a reset: %v", left)
	}
	file.Core.Servers = []string{"127.0.0.1:4333"}
	if c, _ := file.With(pushed); c.Core.SeedFile != "" {
		t.Error("the operator's own server gets the link's credentials")
	}
}

func TestCoreAccessNeedsAFullAdmin(t *testing.T) {
	n := notetest.New(t)
	o := note.Order{Kind: note.Settings, Number: 1, Node: make([]byte, 32), Core: &note.Core{}}
	for role, want := range map[identity.Role]error{identity.RoleAdmin: nil, identity.RoleConfig: identity.ErrRole} {
		if _, err := note.ReadOrder(n.Root, n.Admin(role, 0).Sign(o)); !errors.Is(err, want) {
			t.Errorf("role %v: %v, want %v", role, err, want)
		}
	}
}

func FuzzUnpackCore(f *testing.F) {
	key := identity.PrivateKeyFromSeed([32]byte{1})
	f.Add(must(identity.Marshal(coreSecrets{Seed: []byte("seed"), CA: []pemBlock{{Type: "CERTIFICATE", DER: []byte{1}}}})))
	f.Fuzz(func(t *testing.T, plain []byte) {
		if _, err := decrypt(key, forCore, plain); err == nil {
			t.Error("plaintext was decrypted")
		}
		_, files, _ := unpackCore(key, note.Order{Core: &note.Core{Secrets: must(encryptTo(key.Public().NodeID(), forCore, plain))}})
		for name := range files {
			if path.Dir(name) != "core" {
				t.Errorf("it writes %s", name)
			}
		}
	})
}
