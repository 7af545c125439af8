package browser

import (
	"errors"
	"fmt"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// WaitKept waits until the open conversation's composer has access to the browser storage
// that keeps drafts.
func (p *Page) WaitKept() error {
	return p.Wait("what the browser keeps", `document.querySelector('#app:not([hidden]) .composer[data-kept]')`)
}

// WaitStored waits until the phone's store has loaded all that the node has.
func (p *Page) WaitStored() error {
	return p.Wait("the phone's store", `(await import(new URL('keep/mirror.mjs', document.querySelector('script[type=module]').src))).mirror.complete`)
}

// cachedFiles counts the files in the newest cache. It pauses first, because counting slows an installation.
const cachedFiles = `new Promise((r) => setTimeout(r, 200)).then(() => caches.keys())
	.then(async (names) => names.length && (await (await caches.open(names.at(-1))).keys()).length)`

// WaitInstalled is like Wait, for a condition that holds once the service worker has cached the
// app. That takes hundreds of requests, so the deadline restarts after every 50 files.
func (p *Page) WaitInstalled(what, condition string) error {
	for files := 50; ; files += 50 {
		if err := p.Wait(what, fmt.Sprintf(`await (%s) || await %s >= %d`, condition, cachedFiles, files)); err != nil {
			return err
		}
		if done, _ := Eval[bool](p, `(async () => Boolean(await (`+condition+`)))()`); done { // fails while the page reloads
			return nil
		}
	}
}

// Tab opens another tab with the cookies and the storage of p. Close it before p.
func (p *Page) Tab() (*Page, error) {
	tab := &Page{window: &window{browser: p.window.browser}}
	w := tab.window
	w.page.Store(tab)
	w.ctx, w.cancel = chromedp.NewContext(p.ctx, chromedp.WithListener(w.handleEvent))
	tab.ctx = w.ctx
	err := chromedp.Do(w.ctx,
		do(network.Enable, network.EnableParams{}), do(log.Enable, cdp.Empty{}), do(page.Enable, page.EnableParams{}),
		do(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: w.browser.script}),
		do(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}))
	if err != nil {
		w.cancel()
		return nil, fmt.Errorf("browser: open a tab: %w", err)
	}
	return tab, nil
}

// ClickNotification simulates, in the page's service worker, a click on a notification that
// links to the URL fragment hash. A headless browser shows no notification to click.
func (p *Page) ClickNotification(hash string) error {
	script, err := Eval[string](p, `navigator.serviceWorker.controller.scriptURL`)
	if err != nil {
		return err
	}
	targets, err := chromedp.Targets(p.ctx)
	if err != nil {
		return err
	}
	click := `dispatchEvent(Object.assign(new ExtendableEvent('notificationclick'), {notification: {data: {hash: ` + quote(hash) + `}, close() {}}, waitUntil: (p) => p.catch(() => {})}))`
	err = errors.New("browser: the service worker does not run")
	for _, t := range targets { // workers of earlier versions may still be listed
		if t.Type == "service_worker" && t.URL == script {
			ctx, cancel := chromedp.NewContext(p.ctx, chromedp.WithTargetID(t.TargetID))
			defer cancel()
			if _, failed := Eval[bool](&Page{ctx: ctx}, click); failed == nil {
				err = nil
			}
		}
	}
	return err
}
