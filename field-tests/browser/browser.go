// Package browser drives a real headless Chromium against a node's web app.
//
// Start returns a Browser, which is one Chromium process. Each Page is a window with its own
// cookies, like another user's browser. A Page records signs of a faulty app: exceptions,
// console errors, violations of the Content Security Policy, dialogs, and requests to another
// origin. Page.Problems returns that record.
//
// The methods return errors, and those that wait poll with a deadline.
package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/chromedp/chromedp"
)

// ErrMissing means that there is no Chromium on this machine.
var ErrMissing = errors.New("browser: Chromium is missing; install it with: apt-get install chromium-headless-shell")

// names are the executables to look for, best first. The headless shell is the same engine
// without a desktop browser's own user interface, which costs as much CPU time as the page.
var names = []string{"chromium-headless-shell", "chromium", "chromium-browser", "google-chrome-stable", "google-chrome"}

// Find returns the path of Chromium, or ErrMissing.
func Find() (string, error) { return find(names, ErrMissing) }

func find(names []string, missing error) (string, error) {
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", missing
}

// Options alter how Chromium is started. The zero value is ready to use.
type Options struct {
	// IgnoreCertificates accepts any TLS certificate; for tests of everything
	// but certificates.
	IgnoreCertificates bool
	// Flags are further command-line flags without the leading dashes.
	Flags map[string]any
	// Reuse clears a closed window and keeps it for the next Page. Opening a new window takes
	// as long as loading the app.
	Reuse bool
	// Whole starts the full browser instead of the headless shell; only the full browser shows
	// notifications. Its windows share one profile, because private windows show no
	// notifications either.
	Whole bool
	// NoServiceWorker prevents pages from installing their service worker. The worker caches
	// all files of the app for each window, and takes control at a moment that depends on the
	// machine's load.
	NoServiceWorker bool
	// Font is the system font. The default is DejaVu.
	Font Font
}

// A Browser is a running Chromium with a fresh profile.
type Browser struct {
	ctx    context.Context
	cancel []context.CancelFunc
	dir    string
	reuse  bool
	whole  bool
	script string // runs first in every document

	mu   sync.Mutex
	free []*window // cleared windows, kept for Options.Reuse
}

// startTimeout bounds the start; a loaded machine with two cores needs a while.
const startTimeout = 60 * time.Second

// Start starts a headless Chromium. Close ends it and removes its profile.
func Start(ctx context.Context, o Options) (*Browser, error) {
	path, err := Find()
	if o.Whole {
		path, err = find(names[1:], errors.New("browser: the whole Chromium is missing; install it with: apt-get install chromium"))
	}
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "outrider-browser-")
	if err != nil {
		return nil, fmt.Errorf("browser: start: %w", err)
	}
	b := &Browser{dir: dir, reuse: o.Reuse, whole: o.Whole, script: cspRecorder}
	if o.NoServiceWorker {
		b.script += `if (navigator.serviceWorker) navigator.serviceWorker.register = () => Promise.reject(new Error('turned off'));`
	}
	fonts, err := writeFontConfig(filepath.Join(dir, "fonts"), o.Font)
	if err != nil {
		b.Close()
		return nil, fmt.Errorf("browser: fonts: %w", err)
	}
	alloc, stop := chromedp.NewExecAllocator(ctx, append(flags(path, dir, o), chromedp.Env("FONTCONFIG_FILE="+fonts))...)
	b.cancel = append(b.cancel, stop)
	b.ctx, stop = chromedp.NewContext(alloc, chromedp.WithErrorf(func(string, ...any) {}))
	b.cancel = append(b.cancel, stop)
	started := make(chan error, 1)
	go func() { started <- chromedp.Do(b.ctx) }()
	select {
	case err = <-started:
	case <-time.After(startTimeout):
		err = errors.New("no answer in time")
	}
	if err != nil {
		b.Close()
		return nil, fmt.Errorf("browser: start %s: %w", path, err)
	}
	return b, nil
}

func flags(path, dir string, o Options) []chromedp.ExecAllocatorOption {
	opts := []chromedp.ExecAllocatorOption{chromedp.ExecPath(path), chromedp.UserDataDir(dir), chromedp.Headless, chromedp.NoSandbox, chromedp.NoFirstRun}
	set := map[string]any{
		"disable-gpu": true, "disable-quic": true, "disable-background-networking": true, "disable-component-update": true,
		"disable-sync": true, "disable-extensions": true, "disable-default-apps": true, "disable-breakpad": true, "no-pings": true,
		"disable-dev-shm-usage": true, "force-color-profile": "srgb", "disable-domain-reliability": true, "metrics-recording-only": true,
		"disable-features": "Translate,OptimizationHints,MediaRouter,DialMediaRouteProvider,AutofillServerCommunication,CertificateTransparencyComponentUpdater," +
			"WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI", // unused browser UI that takes seconds to load
		"password-store": "basic", "use-mock-keychain": true, "mute-audio": true, "hide-scrollbars": true, "lang": "en-GB",
		"ignore-certificate-errors": o.IgnoreCertificates, "disable-background-timer-throttling": true, "disable-renderer-backgrounding": true,
	}
	for k, v := range o.Flags {
		set[k] = v
	}
	for k, v := range set {
		opts = append(opts, chromedp.Flag(k, v))
	}
	return opts
}

// Close ends Chromium and waits for it.
func (b *Browser) Close() {
	for i := len(b.cancel) - 1; i >= 0; i-- {
		b.cancel[i]()
	}
	os.RemoveAll(b.dir)
}
