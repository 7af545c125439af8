package browser

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"outrider/field-tests/wait"
)

// Patience is the deadline of the methods that wait. It is long, because nodes spend seconds on
// password hashing and other windows share the processors.
const Patience = 60 * time.Second

// A Request is a network request that the page made.
type Request struct {
	ID, Method, URL string
	Bytes           int64 // transferred size of headers and body; 0 until known

	ended bool // finished or failed; a cached response ends with no bytes
}

// A Page is one window with its own cookies and storage.
type Page struct {
	ctx      context.Context
	window   *window
	reusable bool // no lasting override was set, so the window can be reused
	origin   string

	mu       sync.Mutex
	problems []string
	requests []Request
	failed   []string // URLs of failed requests, with the browser's reason
	frames   [][]byte // screencast
}

// PageOptions describe a window.
type PageOptions struct {
	Width, Height int    // CSS pixels; default 1280 x 800
	Mobile        bool   // touch, and a phone's viewport rules
	Light         bool   // the system prefers a light scheme
	StillMotion   bool   // the system prefers reduced motion
	Lang          string // Accept-Language; empty for the default
	Script        string // JavaScript to run in every document before the page's own
}

// Page opens a window.
func (b *Browser) Page(o PageOptions) (*Page, error) {
	if o.Width == 0 {
		o.Width, o.Height = 1280, 800
	}
	p := &Page{reusable: o.Script == "" && o.Lang == ""}
	w, err := b.window(p)
	if err != nil {
		return nil, fmt.Errorf("browser: open a window: %w", err)
	}
	p.window, p.ctx = w, w.ctx
	scheme, motion := "dark", "no-preference"
	if o.Light {
		scheme = "light"
	}
	if o.StillMotion {
		motion = "reduce"
	}
	steps := []chromedp.Action[chromedp.Void]{
		do(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: motion},
		}}),
		do(emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{Width: int64(o.Width), Height: int64(o.Height), DeviceScaleFactor: 1, Mobile: o.Mobile}),
	}
	if o.Script != "" {
		steps = append(steps, do(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: o.Script}))
	}
	if o.Lang != "" {
		steps = append(steps, do(emulation.SetUserAgentOverride, emulation.SetUserAgentOverrideParams{UserAgent: "Mozilla/5.0 (X11; Linux) Chrome/156 test", AcceptLanguage: o.Lang}))
	}
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		w.cancel()
		return nil, fmt.Errorf("browser: open a window: %w", err)
	}
	return p, nil
}

// do wraps a DevTools protocol command as an action that discards the result.
func do[P, R any](c cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		_, err := cdp.Call(ctx, t, c, params)
		return chromedp.Void{}, err
	}
}

// handleEvent records a DevTools event. It runs on the goroutine that reads from the browser,
// and must not block.
func (p *Page) handleEvent(ev any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := ev.(type) {
	case *runtime.EventExceptionThrown:
		p.problem("exception", e.ExceptionDetails.Text+" "+describe(e.ExceptionDetails.Exception))
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" || e.Type == "assert" {
			p.problem("console error", describeAll(e.Args))
		}
	case *log.EventEntryAdded:
		// A request that the node refuses or does not answer is logged as a network error,
		// which the page handles. All other errors are unexpected.
		if e.Entry.Level == "error" && e.Entry.Source != "network" {
			p.problem("log", string(e.Entry.Source)+": "+e.Entry.Text)
		}
	case *page.EventJavascriptDialogOpening:
		leaving := e.Type == page.DialogTypeBeforeunload // the page asks for confirmation while it has unsaved data
		if !leaving {
			p.problem("dialog", e.Message)
		}
		go chromedp.Do(p.ctx, do(page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{Accept: leaving}))
	case *network.EventRequestWillBeSent:
		p.requests = append(p.requests, Request{ID: string(e.RequestID), Method: e.Request.Method, URL: e.Request.URL})
		if p.origin != "" && !sameOrigin(p.origin, e.Request.URL) {
			p.problem("request to another origin", e.Request.URL)
		}
	case *network.EventLoadingFinished:
		for i := range p.requests {
			if p.requests[i].ID == string(e.RequestID) {
				p.requests[i].Bytes, p.requests[i].ended = int64(e.EncodedDataLength), true
			}
		}
	case *network.EventLoadingFailed:
		for i, r := range p.requests {
			if r.ID == string(e.RequestID) {
				p.requests[i].ended = true
				if !e.Canceled {
					p.failed = append(p.failed, r.URL+" "+e.ErrorText)
				}
			}
		}
	case *page.EventScreencastFrame:
		p.frames = append(p.frames, slices.Clone(e.Data))
		id := e.SessionID
		go chromedp.Do(p.ctx, do(page.ScreencastFrameAck, page.ScreencastFrameAckParams{SessionID: id}))
	}
}

func (p *Page) problem(kind, what string) { p.problems = append(p.problems, kind+": "+what) }

func describe(o *runtime.RemoteObject) string {
	if o == nil {
		return ""
	}
	return o.Description + string(o.Value)
}

func describeAll(os []*runtime.RemoteObject) string {
	var parts []string
	for _, o := range os {
		parts = append(parts, describe(o))
	}
	return strings.Join(parts, " ")
}

// sameOrigin reports whether the URL raw belongs to origin. The origin's blob: URLs and all
// data: and about: URLs count, since they cause no network request.
func sameOrigin(origin, raw string) bool {
	if strings.HasPrefix(raw, "blob:"+origin+"/") || strings.HasPrefix(raw, "about:") || strings.HasPrefix(raw, "data:") {
		return true
	}
	u, err := url.Parse(raw)
	return err == nil && u.Scheme+"://"+u.Host == origin
}

// Close closes the window.
func (p *Page) Close() { p.window.release(p) }

// Open loads a URL and waits until the login screen or the app is shown. From then on, a
// request to another origin is recorded as a problem.
func (p *Page) Open(address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return fmt.Errorf("browser: open: %w", err)
	}
	p.mu.Lock()
	p.origin = u.Scheme + "://" + u.Host
	p.mu.Unlock()
	if _, err := p.navigate(address); err != nil {
		return fmt.Errorf("browser: open %s: %w", address, err)
	}
	return p.Wait("the page", `document.querySelector('#login-submit, #shell') !== null`)
}

// navigate loads a URL and waits until the new document, if any, has replaced the old one, so
// that later evaluations run in it. refused is the browser's error code if it did not load the
// URL.
func (p *Page) navigate(address string) (refused string, err error) {
	load := func(ctx context.Context, t *chromedp.Target) (page.NavigateResult, error) {
		return cdp.Call(ctx, t, page.Navigate, page.NavigateParams{URL: address})
	}
	r, err := chromedp.Run(p.ctx, load)
	if err != nil || r.ErrorText != "" || r.LoaderID == "" {
		return r.ErrorText, err
	}
	there := func(ctx context.Context, t *chromedp.Target) (bool, error) {
		tree, err := cdp.Call(ctx, t, page.GetFrameTree, cdp.Empty{})
		return err == nil && tree.FrameTree.Frame.LoaderID == r.LoaderID, err
	}
	ctx, cancel := context.WithTimeout(p.ctx, Patience)
	defer cancel()
	return "", wait.Poll(ctx, "the document", func() (bool, error) { return chromedp.Run(p.ctx, there) })
}

// Problems returns the page's exceptions, console errors, dialogs, requests to other origins
// and violations of the Content Security Policy.
func (p *Page) Problems() []string {
	violations, err := Eval[[]string](p, `window.__violations ?? []`)
	p.mu.Lock()
	defer p.mu.Unlock()
	out := slices.Clone(p.problems)
	for _, v := range violations {
		out = append(out, "content policy: "+v)
	}
	if err != nil {
		out = append(out, "browser: "+err.Error())
	}
	return out
}

// Requests returns the requests so far.
func (p *Page) Requests() []Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.requests)
}

// pending returns the method and URL of each unfinished request.
func (p *Page) pending() (out []string) {
	for _, r := range p.Requests() {
		if !r.ended {
			out = append(out, r.Method+" "+r.URL)
		}
	}
	return out
}

// Eval evaluates JavaScript in the page; a promise is awaited.
func Eval[T any](p *Page, expression string) (T, error) { return evaluate[T](p, expression) }

func evaluate[T any](p *Page, expression string, how ...chromedp.EvaluateOption) (T, error) {
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression, append(how, chromedp.EvalAwaitPromise)...))
	if err != nil {
		return v, fmt.Errorf("browser: evaluate: %w", err)
	}
	return v, nil
}

// Wait waits until a JavaScript condition is true, for at most Patience. The error names the
// condition as what, and includes the text on the screen. A document that is still being parsed
// meets no condition: what follows the awaited element would be missing.
func (p *Page) Wait(what, condition string) error { return p.wait(what, condition) }

func (p *Page) wait(what, condition string, how ...chromedp.EvaluateOption) error {
	ctx, cancel := context.WithTimeout(p.ctx, Patience)
	defer cancel()
	err := wait.Poll(ctx, what, func() (bool, error) {
		ok, err := evaluate[bool](p, `(async () => document.readyState !== 'loading' && Boolean(await (`+condition+`)))()`, how...)
		return ok && err == nil, err
	})
	if err == nil || p.ctx.Err() != nil {
		return err
	}
	shown, _ := Eval[string](p, `document.body?.innerText.slice(0, 2000) ?? ''`)
	p.mu.Lock()
	failed := p.failed[max(0, len(p.failed)-5):]
	p.mu.Unlock()
	return fmt.Errorf("browser: %w; still loading: %v; failed last: %v; the page shows:\n%s", err, p.pending(), failed, shown)
}

// Screenshot returns a PNG image of the window.
func (p *Page) Screenshot() ([]byte, error) {
	data, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		return nil, fmt.Errorf("browser: screenshot: %w", err)
	}
	return data, nil
}

// SaveScreenshot writes a PNG image of the window to a file.
func (p *Page) SaveScreenshot(path string) error {
	data, err := p.Screenshot()
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}

// Frames returns the frames that Record has collected so far.
func (p *Page) Frames() [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.frames)
}

// Record collects every frame that the window shows while run runs, as PNGs.
func (p *Page) Record(run func() error) ([][]byte, error) {
	p.mu.Lock()
	p.frames = nil
	p.mu.Unlock()
	err := chromedp.Do(p.ctx, do(page.StartScreencast, page.StartScreencastParams{Format: page.StartScreencastFormatPng, EveryNthFrame: 1}))
	if err != nil {
		return nil, fmt.Errorf("browser: record: %w", err)
	}
	err = run()
	err = errors.Join(err, chromedp.Do(p.ctx, do(page.StopScreencast, cdp.Empty{})))
	return p.Frames(), err
}
