package fleet

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/field-tests/week/story"
	"outrider/node/fleet/note/notetest"
)

// signedReleases makes one folder for each case, with the real minisign and the script of make release.
const signedReleases = `minisign -G -W -p builder.pub -s builder.key
minisign -G -W -p other.pub -s other.key
for name in good unsigned other changed comment cut legacy; do
	mkdir $name
	cp "$BINARY" $name/outrider
	SIGNING_KEY=builder.key sh "$SIGN" $name
done
minisign -V -p builder.pub -m good/SHA256SUMS
cmp good/SHA256SUMS.minisig cut/SHA256SUMS.minisig
SIGNING_KEY= sh "$SIGN" unsigned
SIGNING_KEY=other.key sh "$SIGN" other
echo >>changed/outrider
(cd changed && sha256sum outrider >SHA256SUMS)
sed -i 's/^trusted comment: /&not /' comment/SHA256SUMS.minisig
truncate -s 100 cut/SHA256SUMS.minisig
minisign -S -l -s builder.key -m legacy/SHA256SUMS`

func TestPinnedReleaseKey(t *testing.T) {
	tier.Needs(t, "minisign")
	root, err := scenario.Root()
	if err != nil {
		t.Fatal(err)
	}
	const version = "99.0.0"
	sign := exec.Command("sh", "-ec", signedReleases)
	sign.Dir = t.TempDir()
	sign.Env = append(os.Environ(), "VERSION="+version, "BINARY="+notetest.Binary(t, version), "SIGN="+filepath.Join(root, ".ci/sign"))
	if out, err := sign.CombinedOutput(); err != nil {
		t.Fatalf("signing: %v\n%s", err, out)
	}
	update := func(verb, release string) []string {
		return []string{"update", verb, version, filepath.Join(sign.Dir, release, "outrider")}
	}
	add := func(release string) []string { return append(update("add", release), "--whole") }
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		u := foundOn(t, r, "")
		if got, want := u.admin(add("other")...), "no release key is pinned"; !strings.Contains(got, want) {
			t.Errorf("without a pin: got %q, want %q", got, want)
		}
		key, err := os.ReadFile(filepath.Join(sign.Dir, "builder.pub"))
		u.Must(err)
		u.admin("policy", "set", "default", "--release-key", string(key))
		u.refuses("only signed releases", add("unsigned")...)
		u.refuses("has pinned key", add("other")...)
		u.refuses("does not match its signature", add("changed")...)
		u.refuses("does not match its signature", add("comment")...)
		u.refuses("not a minisign signature", add("cut")...)
		u.admin(add("legacy")...)
		u.admin(add("good")...)

		bravo, sheet := u.join("bravo", ""), filepath.Join(u.Dir, "sheet.txt")
		u.admin("admin", "sheet", "--out", sheet)
		_, err = bravo.CLI(u.ctx, scenario.AdminPassword+"\n", "admin", "add", "--words-file", sheet, "--password-file", "-")
		u.Must(err)
		u.alpha = bravo
		u.Await("the key and the package at the second admin", func() (bool, error) {
			all, err := u.list(bravo)
			return all.ReleaseKey != "" && all.Update != nil, err
		})
		u.refuses("only signed releases", update("approve", "unsigned")...)
		u.admin(update("approve", "good")...)
		u.admin("policy", "set", "default", "--release-key", "none")
		u.admin(add("unsigned")...)
	})
}
