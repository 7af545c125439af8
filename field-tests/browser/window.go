package browser

import (
	"context"
	"sync/atomic"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/storage"
	"github.com/chromedp/chromedp"
)

// A window has cookies and storage of its own. One Page after the other may use it.
type window struct {
	browser *Browser
	ctx     context.Context
	cancel  context.CancelFunc
	user    atomic.Pointer[Page]
}

// watcher runs before anything of the page in every document: it notes what
// the content policy refused. Scripts of the test itself are not under it.
const watcher = `window.__violations = [];
document.addEventListener('securitypolicyviolation', (e) => window.__violations.push(e.violatedDirective + ' ' + e.blockedURI + ' ' + e.sourceFile + ':' + e.lineNumber + ' ' + e.sample));`

// window returns a free window, or a new one.
func (b *Browser) window(p *Page) (*window, error) {
	b.mu.Lock()
	if last := len(b.free) - 1; last >= 0 {
		w := b.free[last]
		b.free = b.free[:last]
		b.mu.Unlock()
		w.user.Store(p)
		return w, nil
	}
	b.mu.Unlock()
	w := &window{browser: b}
	w.user.Store(p)
	how := []chromedp.ContextOption{chromedp.WithListener(w.heard)}
	if !b.whole {
		how = append(how, chromedp.WithNewBrowserContext())
	}
	w.ctx, w.cancel = chromedp.NewContext(b.ctx, how...)
	err := chromedp.Do(w.ctx,
		do(network.Enable, network.EnableParams{}), do(log.Enable, cdp.Empty{}), do(page.Enable, page.EnableParams{}),
		do(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: b.script}),
		do(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}))
	if err != nil {
		w.cancel()
		return nil, err
	}
	return w, nil
}

func (w *window) heard(ev any) {
	if p := w.user.Load(); p != nil {
		p.heard(ev)
	}
}

// leave empties the window for the next page, or closes it.
func (w *window) leave(p *Page) {
	if !w.user.CompareAndSwap(p, nil) {
		return // closed already
	}
	if !w.browser.reuse || !p.plain || p.clear() != nil {
		w.cancel()
		return
	}
	w.browser.mu.Lock()
	defer w.browser.mu.Unlock()
	w.browser.free = append(w.browser.free, w)
}

// clear leaves an empty document without a past, and nothing stored.
func (p *Page) clear() error {
	if _, err := p.navigate("about:blank"); err != nil {
		return err
	}
	return chromedp.Do(p.ctx,
		do(storage.ClearDataForOrigin, storage.ClearDataForOriginParams{Origin: p.origin, StorageTypes: "all"}),
		do(network.ClearBrowserCookies, cdp.Empty{}),
		do(page.ResetNavigationHistory, cdp.Empty{}))
}
