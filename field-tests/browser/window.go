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

// A window is a Chromium tab with its own cookies and storage. With Options.Reuse, several
// Pages use it one after another.
type window struct {
	browser *Browser
	ctx     context.Context
	cancel  context.CancelFunc
	page    atomic.Pointer[Page] // receives the events; nil while the window is free
}

// cspRecorder runs first in every document and records violations of the Content Security
// Policy. The test's own scripts are exempt from that policy.
const cspRecorder = `window.__violations = [];
document.addEventListener('securitypolicyviolation', (e) => window.__violations.push(e.violatedDirective + ' ' + e.blockedURI + ' ' + e.sourceFile + ':' + e.lineNumber + ' ' + e.sample));`

// window assigns a free window, or a new one, to p.
func (b *Browser) window(p *Page) (*window, error) {
	b.mu.Lock()
	if last := len(b.free) - 1; last >= 0 {
		w := b.free[last]
		b.free = b.free[:last]
		b.mu.Unlock()
		w.page.Store(p)
		return w, nil
	}
	b.mu.Unlock()
	w := &window{browser: b}
	w.page.Store(p)
	how := []chromedp.ContextOption{chromedp.WithListener(w.handleEvent)}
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

func (w *window) handleEvent(ev any) {
	if p := w.page.Load(); p != nil {
		p.handleEvent(ev)
	}
}

// release detaches p, and either clears the window for reuse or closes it.
func (w *window) release(p *Page) {
	if !w.page.CompareAndSwap(p, nil) {
		return // closed already
	}
	if !w.browser.reuse || !p.reusable || p.clear() != nil {
		w.cancel()
		return
	}
	w.browser.mu.Lock()
	defer w.browser.mu.Unlock()
	w.browser.free = append(w.browser.free, w)
}

// clear loads an empty document and deletes the storage, cookies, cache and history.
func (p *Page) clear() error {
	if _, err := p.navigate("about:blank"); err != nil {
		return err
	}
	return chromedp.Do(p.ctx,
		do(storage.ClearDataForOrigin, storage.ClearDataForOriginParams{Origin: p.origin, StorageTypes: "all"}),
		do(network.ClearBrowserCookies, cdp.Empty{}),
		do(network.ClearBrowserCache, cdp.Empty{}),
		do(page.ResetNavigationHistory, cdp.Empty{}))
}
