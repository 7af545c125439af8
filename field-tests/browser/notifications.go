package browser

import (
	"context"
	"fmt"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// AllowNotifications grants the page the permission to show notifications. It needs Options.Whole.
func (p *Page) AllowNotifications() error {
	return chromedp.Do(p.ctx, do(cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{
		Permission: &cdpbrowser.PermissionDescriptor{Name: "notifications"}, Setting: cdpbrowser.PermissionSettingGranted, Origin: p.origin,
	}))
}

// Minimize minimizes the window if away is true, and otherwise restores it. It needs Options.Whole.
func (p *Page) Minimize(away bool) error {
	state := cdpbrowser.WindowStateNormal
	if away {
		state = cdpbrowser.WindowStateMinimized
	}
	w, err := chromedp.Run(p.ctx, func(ctx context.Context, t *chromedp.Target) (cdpbrowser.GetWindowForTargetResult, error) {
		return cdp.Call(ctx, t, cdpbrowser.GetWindowForTarget, cdpbrowser.GetWindowForTargetParams{})
	})
	if err == nil {
		err = chromedp.Do(p.ctx, do(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: !away}),
			do(cdpbrowser.SetWindowBounds, cdpbrowser.SetWindowBoundsParams{WindowID: w.WindowID, Bounds: &cdpbrowser.Bounds{WindowState: state}}))
	}
	if err != nil {
		return fmt.Errorf("browser: minimize: %w", err)
	}
	return p.Wait("the window", fmt.Sprint(`document.hidden === `, away))
}

// Notifications is a JavaScript expression for the notifications that the page's service worker
// currently shows, as a sorted list of "title|text".
const Notifications = `navigator.serviceWorker.ready.then((r) => navigator.locks.request('notifications', () => r.getNotifications())).then((all) => all.map((n) => (n.title + '|' + n.body).replace(/[\u2068\u2069]/g, '')).sort())`
