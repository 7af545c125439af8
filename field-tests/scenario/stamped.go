package scenario

import (
	"fmt"
	"os"
	"os/exec"
)

// Stamped builds outrider as it is in the tree to a path, as a release with a version.
// Further versions of the same length are cheaply had by replacing it in the bytes.
func Stamped(path, version string) error {
	root, err := Root()
	if err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w -X main.version="+version, "-o", path, "./node/outrider")
	cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("scenario: build outrider %s: %w: %s", version, err, out)
	}
	return nil
}
