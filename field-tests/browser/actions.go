package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// quote makes a JavaScript string literal.
func quote(s string) string {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // strings always encode
	}
	return string(b)
}

// plainText returns JavaScript for an element's visible text. It removes the bidi isolation
// marks around names, and turns no-break spaces into spaces.
func plainText(element string) string {
	return `((` + element + `)?.innerText ?? '').replace(/[\u2066-\u2069]/g, '').replace(/\u00a0/g, ' ')`
}

// Login fills in the login screen and waits for the app. If the node refuses, the error
// contains the message on the screen.
func (p *Page) Login(name, password string) error {
	if err := p.Wait("the login", `document.querySelector('#login-submit:not([disabled])')`); err != nil {
		return err
	}
	if err := p.Fill("#login-name", name); err != nil {
		return err
	}
	if err := p.Fill("#login-password", password); err != nil {
		return err
	}
	if err := errors.Join(p.Focus("#login-password"), p.Press(kb.Enter)); err != nil {
		return err
	}
	err := p.Wait("the outcome of the login", `document.querySelector('#app:not([hidden]) #shell') || document.querySelector('#login-error')?.textContent`)
	if err != nil {
		return err
	}
	refusal, err := Eval[string](p, `document.querySelector('#login-error')?.textContent ?? ''`)
	if err == nil && refusal != "" {
		err = errors.New("browser: login refused: " + refusal)
	}
	return err
}

// OpenChat searches for the user with exactly that name, opens the conversation, and waits
// until it is shown.
func (p *Page) OpenChat(name string) error {
	if err := p.Go("#/chats"); err != nil {
		return err
	}
	row := `[...document.querySelectorAll('#chat-list a')].find((a) => ` + plainText(`a.querySelector('.name, .row-name')`) + `.trim() === ` + quote(name) + `)`
	if err := p.Wait("the chats", `document.querySelector('#search')`); err != nil {
		return err
	}
	if err := p.Fill("#search", name); err != nil {
		return err
	}
	if err := p.wait("the chat with "+name, `((a) => a && (a.click(), true))(`+row+`)`, asUser); err != nil {
		return err
	}
	if err := p.Wait("the open chat", `document.querySelector('#compose') && `+plainText(`document.querySelector('#chat h1')`)+`.trim() === `+quote(name)); err != nil {
		return err
	}
	return p.Fill("#search", "")
}

// Go navigates to a URL fragment, such as "#/mesh".
func (p *Page) Go(fragment string) error {
	_, err := Eval[bool](p, `location.hash = `+quote(fragment)+`, true`)
	return err
}

// Send types text into the open conversation, presses Enter, and waits until the message is listed.
func (p *Page) Send(text string) error {
	if err := p.Fill("#compose", text); err != nil {
		return err
	}
	if err := p.Focus("#compose"); err != nil {
		return err
	}
	if err := p.Press(kb.Enter); err != nil {
		return err
	}
	return p.Wait("the sent message", `document.querySelector('#compose').value === '' && `+messageElement(text, true))
}

// messageElement returns JavaScript that finds the last message with exactly that text, or with
// its beginning if the page has shortened it. If own is set, only the user's messages count.
func messageElement(text string, own bool) string {
	kind := ".message"
	if own {
		kind = ".message.own"
	}
	return `[...document.querySelectorAll('#messages ` + kind + `')].findLast((m) => [...m.querySelectorAll('.text, .file-name, .mgrs, .note')].some((t) => t.textContent === ` + quote(text) + ` || (t.textContent.length > 1000 && t.textContent.endsWith('…') && ` + quote(text) + `.startsWith(t.textContent.slice(0, -1)))))`
}

// Attach sends local files through the open conversation's file picker.
func (p *Page) Attach(paths ...string) error { return p.Choose("#compose-files", paths...) }

// Choose selects local files in a file input.
func (p *Page) Choose(selector string, paths ...string) error {
	err := chromedp.Do(p.ctx, chromedp.SetUploadFiles(chromedp.CSS(selector), paths))
	if err != nil {
		return fmt.Errorf("browser: attach: %w", err)
	}
	return nil
}

// WaitText waits until text is anywhere on the screen.
func (p *Page) WaitText(text string) error {
	return p.Wait("the words "+quote(text), plainText(`document.body`)+`.includes(`+quote(text)+`)`)
}

// WaitMessage waits until the open conversation shows a message with exactly that text, file
// name or MGRS grid reference.
func (p *Page) WaitMessage(text string) error {
	return p.Wait("the message "+quote(text), messageElement(text, false))
}

// WaitState waits until the last message with that text is in a state. state is either the
// API's name ("delivered") or the exact label shown ("at their node 1/2").
func (p *Page) WaitState(text, state string) error {
	m := messageElement(text, false)
	return p.Wait("the state "+state+" of "+quote(text), `(() => { const s = `+m+`?.querySelector('.state'); return s && (s.dataset.state === `+quote(state)+` || `+plainText(`s.querySelector('.word')`)+` === `+quote(state)+`); })()`)
}

// State returns the API's name for the state of the last message with that text.
func (p *Page) State(text string) (string, error) {
	return Eval[string](p, messageElement(text, false)+`?.querySelector('.state')?.dataset.state ?? ''`)
}

// click is a JavaScript function that clicks an element if a pointer could: the element exists,
// is enabled, and nothing covers its centre. The check and the click run in one task, so the
// page cannot replace the element in between.
const click = `((e) => {
	if (!e || e.matches(':disabled')) return false;
	e.scrollIntoViewIfNeeded();
	const r = e.getClientRects()[0];
	const hit = r && document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2);
	if (!hit || !(e.contains(hit) || hit.closest('label')?.control === e)) {
		// At the edge of a chat it may lie under a floating button. A reader would scroll on.
		if (e.closest('#messages')) e.scrollIntoView({ block: 'center' });
		return false;
	}
	e.focus({ preventScroll: true });
	e.click();
	return true;
})`

// Click waits until a pointer could click the first element that matches the selector, and clicks it.
func (p *Page) Click(selector string) error {
	return p.wait(selector+" to click on", click+`(document.querySelector(`+quote(selector)+`))`, asUser)
}

// asUser makes an evaluation count as a user gesture, which audio playback requires.
func asUser(e *runtime.EvaluateParams) { yes := true; e.UserGesture = &yes }

// ClickText clicks the first button, link or choice with exactly that text or aria-label.
func (p *Page) ClickText(words string) error {
	find := `[...document.querySelectorAll('dialog[open] button, button, a, .choice-key')].find((b) => b.getClientRects().length && !b.disabled && (` + plainText(`b`) + `.trim() === ` + quote(words) + ` || b.getAttribute('aria-label') === ` + quote(words) + `))`
	return p.wait("the button "+quote(words), `((b) => b && ((b.querySelector('input') ?? b).click(), true))(`+find+`)`, asUser)
}

// Focus gives the keyboard focus to the first element that matches the selector.
func (p *Page) Focus(selector string) error {
	ok, err := Eval[bool](p, `(() => { const e = document.querySelector(`+quote(selector)+`); e?.focus(); return document.activeElement === e && e !== null; })()`)
	if err == nil && !ok {
		err = fmt.Errorf("browser: %s cannot take the keyboard", selector)
	}
	return err
}

// Fill replaces the content of a field, as pasting into it does.
func (p *Page) Fill(selector, value string) error {
	ok, err := Eval[bool](p, `(() => { const e = document.querySelector(`+quote(selector)+`); if (!e) return false; e.value = `+quote(value)+`; e.dispatchEvent(new Event('input', { bubbles: true })); return true; })()`)
	if err == nil && !ok {
		err = fmt.Errorf("browser: there is no field %s", selector)
	}
	return err
}

// Press presses the keys in order; package kb names those that are not characters. As with a
// real keyboard, a key types nothing if the page cancels its keydown event (unlike
// chromedp.KeyEvent). All events carry the same timestamp, however long they take to dispatch.
func (p *Page) Press(keys string, modifiers ...chromedp.Modifier) error {
	var held int64
	for _, m := range modifiers {
		held |= int64(m)
	}
	now := input.TimeSinceEpoch(float64(time.Now().UnixMilli()) / 1000)
	for _, r := range keys {
		var text string
		var events []*input.DispatchKeyEventParams
		for _, e := range kb.Encode(r) {
			if e.Type == kb.KeyChar {
				text = e.Text
				continue
			}
			e.Modifiers |= held
			events = append(events, e)
		}
		for _, e := range events {
			e.Timestamp = now
			if e.Type != kb.KeyUp && text != "" {
				e.Type, e.Text = kb.KeyDown, text
			}
			if err := chromedp.Do(p.ctx, do(input.DispatchKeyEvent, *e)); err != nil {
				return fmt.Errorf("browser: press: %w", err)
			}
		}
	}
	return nil
}

// SetTheme chooses day, night, red or auto, as the settings screen does.
func (p *Page) SetTheme(theme string) error {
	_, err := Eval[bool](p, `dispatchEvent(new CustomEvent('outrider:theme', { detail: `+quote(theme)+` }))`)
	return err
}

// SetPosition lets the page read this position (latitude, longitude, accuracy
// in metres); nil denies it.
func (p *Page) SetPosition(at *[3]float64) error {
	p.reusable = false
	params := emulation.SetGeolocationOverrideParams{}
	setting := browser.PermissionSettingDenied
	if at != nil {
		setting = browser.PermissionSettingGranted
		params = emulation.SetGeolocationOverrideParams{Latitude: &at[0], Longitude: &at[1], Accuracy: &at[2]}
	}
	c := chromedp.FromContext(p.ctx)
	_, err := cdp.Call(p.ctx, c.Browser, browser.SetPermission, browser.SetPermissionParams{
		Permission: &browser.PermissionDescriptor{Name: "geolocation"}, Setting: setting, Origin: p.origin, BrowserContextID: c.BrowserContextID,
	})
	if err != nil {
		return fmt.Errorf("browser: set position: %w", err)
	}
	return chromedp.Do(p.ctx, do(emulation.SetGeolocationOverride, params))
}

// Resize sets the viewport's size in CSS pixels.
func (p *Page) Resize(width, height int, mobile bool) error {
	return chromedp.Do(p.ctx, do(emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{Width: int64(width), Height: int64(height), DeviceScaleFactor: 1, Mobile: mobile}))
}
