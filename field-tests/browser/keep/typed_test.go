package keep

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

func TestNothingTypedIsLost(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := phone(alice, net.URL, "bob")
	s.Must(s.Send("first"))

	// A draft with its precedence: over a reload, in a second tab, and in the list.
	s.Tap("#compose-plus", "")
	s.Judge("plus")
	s.Tap(".choice-key", "PRIORITY")
	s.Must(s.Fill("#compose", "On the ridge"))
	stored(s)
	s.Reload()
	hasDraft(s, "On the ridge")
	s.Shows(".compose-chips", "PRIORITY")
	other := tab(s)
	hasDraft(other, "On the ridge")
	other.Must(other.Fill("#compose", "On the ridge, and"))
	hasDraft(s, "On the ridge, and")
	place := rig.Eval[string](s, `location.hash`)
	s.Must(s.Go("#/chats"))
	s.Shows("#chat-list", "On the ridge, and")
	s.Must(s.Go(place))

	// The node takes one and its answer is lost; two more are written out of reach, in both tabs.
	var lost atomic.Bool
	net.with(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/messages" && !lost.Swap(true) {
			net.loseAnswer(r)
		}
		return false
	})
	write(s, "#compose", "one")
	s.Shows(".waits", "Waiting for the node")
	hasDraft(other, "")
	other.Shows(".waits", "one")
	write(other, "#compose", "two")
	s.Shows(".waits", "two")
	write(s, "#compose", "thre")
	s.Tap(".waits:nth-child(3) > button", "")
	hasDraft(s, "thre")
	write(s, "#compose", "three")
	other.Shows(".waits", "three")
	s.Judge("waiting")
	net.back()
	s.Lacks(".waits", "")
	other.Lacks(".waits", "")
	exactly(bob, "alice", "first", "one", "two", "three")
	closeTab(other)

	// The page opens out of reach, and takes a message and a draft.
	pageIsHeld(s)
	net.leave()
	write(s, "#compose", "four")
	reloadAway(s)
	s.Shows(".waits", "four")
	write(s, "#compose", "five")
	s.Must(s.Fill("#compose", "and then"))
	s.Judge("away")
	net.back()
	hasDraft(s, "and then")
	exactly(bob, "alice", "first", "one", "two", "three", "four", "five")

	// What its user wrote goes after the login. What release 4 let anybody write without one asks.
	net.leave()
	write(s, "#compose", "six")
	holds(alice, s, "an entry of release 4", `const store = await import(`+module("keep/store.mjs")+`), {sealerFor} = await import(`+module("keep/seal.mjs")+`);
		const [owner] = [...(await store.list('')).values.keys()].find((key) => /^[0-9a-f]{64}\/r\//.test(key)).split('/');
		const entry = {kind: 'text', to: location.hash.slice('#/chats/'.length), at: Date.now(), text: 'planted', stamp: 'of another session'};
		return store.tryWrite([{key: owner + '/r/planted', value: sealerFor(owner)('planted', new TextEncoder().encode(JSON.stringify(entry)))}])`)
	alice.Run("lock")
	net.back()
	s.Shows("#login", "Unsent until you log in: 1")
	login(s, alice)
	s.Must(s.WaitMessage("six"))
	s.Shows(".waits", "while nobody was logged in")
	s.Judge("unproven")
	s.Must(s.Send("seven"))
	exactly(bob, "alice", "first", "one", "two", "three", "four", "five", "six", "seven")
	s.Tap(".waits .button", "Send now")
	bob.Has("alice", "planted")
}

// What is refused holds up what follows it but for an alert, and what is old asks first.
func TestRefusedAndOldMessagesStand(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := phone(alice, net.URL, "bob")
	net.leave()
	write(s, "#compose", "one")
	write(s, "#compose", "two")
	s.Tap("#compose-plus", "")
	s.Tap(".choice-key", "FLASH")
	write(s, "#compose", "contact")
	var refused atomic.Bool
	net.with(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/messages" || refused.Swap(true) {
			return false
		}
		http.Error(w, `{"error":{"code":"store_full"}}`, http.StatusInsufficientStorage)
		return true
	})
	net.back()
	s.Shows(".waits.bad", "no space")
	s.Shows(".waits", "Waiting for the refused message")
	exactly(bob, "alice", "contact")
	s.Judge("refused")
	s.Tap(".waits .button", "Retry")
	exactly(bob, "alice", "contact", "one", "two")

	net.leave()
	write(s, "#compose", "move now")
	s.Shows(".waits", "Waiting for the node")
	rig.Eval[bool](s, `((now) => { Date.now = () => now() + 25 * 3600e3; })(Date.now), true`)
	s.Shows(".waits", "send it anyway?")
	net.back()
	s.Tap(".waits .button", "Send now")
	exactly(bob, "alice", "contact", "one", "two", "move now")
}

// The tabs of a browser share one cookie.
func TestWaitingMessageGoesInNobodyElsesName(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := phone(alice, net.URL, "bob")
	s.Must(s.Send("first"))
	code := regexp.MustCompile(`/c/#CODE-[\w-]+`).FindString(alice.Admin("--json", "user", "code", "carol"))
	var blocked atomic.Bool
	blocked.Store(true)
	net.with(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/messages" && blocked.Load() {
			panic(http.ErrAbortHandler)
		}
		return false
	})
	write(s, "#compose", "from alice")
	other := tab(s)
	join(other, net.URL+code)
	other.Must(other.OpenChat("bob"))
	other.Must(other.WaitKept())
	other.Lacks(".waits", "")
	blocked.Store(false)
	s.Shows("#login", "")
	closeTab(other)
	login(s, alice)
	exactly(bob, "alice", "first", "from alice")
	if list := bob.Run("inbox", "list"); strings.Contains(list, "carol") {
		t.Errorf("bob has\n%s", list)
	}
}

// everything is all that the browser stores for the page, with bytes as characters.
const everything = `
const flat = async (v) => v instanceof Blob ? flat(await v.bytes()) : v instanceof ArrayBuffer || ArrayBuffer.isView(v) ? new TextDecoder('latin1').decode(v)
  : v && typeof v === 'object' ? (await Promise.all(Object.entries(v).map(async ([k, x]) => k + ' ' + await flat(x)))).join(' ') : String(v);
const done = (r) => new Promise((ok, no) => { r.onsuccess = () => ok(r.result); r.onerror = no; });
const all = [{ ...localStorage }, { ...sessionStorage }, document.cookie, history.state];
for (const { name } of await indexedDB.databases()) {
  const db = await done(indexedDB.open(name));
  for (const table of db.objectStoreNames) for (const what of ['getAll', 'getAllKeys']) all.push(await done(db.transaction(table).objectStore(table)[what]()));
  db.close();
}
for (const name of await globalThis.caches?.keys() ?? []) {
  const cache = await caches.open(name);
  for (const r of await cache.keys()) all.push('cached:' + new URL(r.url).pathname, await (await cache.match(r)).blob());
}
const everything = await flat(all);
`

func finds(s rig.Screen, what string) bool {
	s.TB.Helper()
	return rig.Eval[bool](s, async(everything+`return everything.includes(`+strconv.Quote(what)+`)`))
}

// hasParts tells whether the storage has parts of a file.
func hasParts(s rig.Screen) bool {
	s.TB.Helper()
	return rig.Eval[bool](s, async(everything+`return /[0-9a-f]{64}\/p\//.test(everything)`))
}

// It holds without WebCrypto and service worker too.
func TestStorageHasNoPlainText(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Admin("config", "push", "default", "--offline-plain", "off") // or the phone's store would have the key beside it
	for _, host := range []string{"127.0.0.1", plainHost} {
		net := newWiFi(alice)
		bob.Run("send", "alice", "QZ-mail at "+host)
		s := phone(alice, strings.Replace(net.URL, "127.0.0.1", host, 1), "bob")
		s.Must(s.WaitMessage("QZ-mail at " + host))
		secure := rig.Eval[bool](s, `!!crypto.subtle || !!navigator.serviceWorker`)
		if secure != (host != plainHost) {
			t.Fatalf("%s is secure: %v", host, secure)
		}
		if secure {
			pageIsHeld(s)
		} else {
			s.Tap("#compose-voice", "")
			s.Shows("#compose-error", "only to pages on https")
		}
		secret := rig.Eval[string](s, async(`return (await (await fetch('/v1/keep')).json()).secret`))
		net.leave()
		write(s, "#compose", "QZ-waiting at "+host)
		s.Must(s.Attach(file(t, "QZ-name-"+host, bytes.Repeat([]byte("QZ-content "), 100))))
		s.Shows(".upload[data-kept]", "QZ-name")
		s.Must(s.Fill("#compose", "QZ-draft"))
		stored(s)
		for _, plain := range []string{"QZ-", inbox(alice, "bob")[0].From.ID, secret, "cached:/v1/"} {
			if finds(s, plain) {
				t.Errorf("%s: the storage has %q", host, plain)
			}
		}
		if !hasParts(s) || secure && !finds(s, "Waiting for the refused message") {
			t.Errorf("%s: the search misses the sealed file, or the page's own", host)
		}
		rig.Eval[bool](s, async(`return (await import(`+module("keep/store.mjs")+`)).tryWrite([{key: 'control', value: {box: new TextEncoder().encode('QZ-control')}}])`))
		if !finds(s, "QZ-") {
			t.Errorf("%s: the search misses what is not sealed", host)
		}

		// Locked, the page has none of it in memory either; the login brings all back.
		alice.Run("lock")
		net.back()
		s.Shows("#login", "locked your keys")
		if left := rig.Eval[int](s, async(`return (await import(`+module("keep/shelf.mjs")+`)).entries.size + (await import(`+module("model.mjs")+`)).state.drafts.size`)); left != 0 {
			t.Errorf("%s: the locked page holds %d things open", host, left)
		}
		s.Reload()
		login(s, alice)
		alice.Login()
		hasDraft(s, "QZ-draft")
		bob.Has("alice", "QZ-waiting at "+host)
		if _, data := received(bob, "alice", "QZ-name-"+host); len(data) != 1100 {
			t.Errorf("%s: the file has %d bytes", host, len(data))
		}
	}
}

// The page that the service worker holds gives way as soon as the node has another.
func TestServiceWorker(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	net := newWiFi(alice)
	s := phone(alice, net.URL, "bob")
	pageIsHeld(s)
	tree := rig.Eval[string](s, `new URL(`+module(".")+`).pathname`)
	upgrade := func(next string) {
		net.with(func(w http.ResponseWriter, r *http.Request) bool {
			switch path := r.URL.Path; {
			case strings.HasPrefix(path, next):
				r.URL.Path = tree + path[len(next):]
			case strings.HasPrefix(path, "/a/"):
				http.NotFound(w, r)
				return true
			case path == "/" || path == "/sw.js":
				r.Header.Del("If-None-Match")
				r.Header.Del("Accept-Encoding")
				old := httptest.NewRecorder()
				net.node.ServeHTTP(old, r)
				w.Header().Set("Content-Type", old.Header().Get("Content-Type"))
				w.Header().Set("Cache-Control", "no-cache")
				w.Write(bytes.ReplaceAll(old.Body.Bytes(), []byte(tree), []byte(next)))
				return true
			}
			return false
		})
	}
	runs := func(next string) {
		s.Must(s.Wait("the page of "+next, `document.querySelector('script[type=module]')?.src.includes('`+next+`')`))
		hasDraft(s, "over the upgrade")
		s.Must(s.WaitInstalled("the new files alone", `String(await caches.keys()) === '`+next+`' && await caches.match('/') && navigator.serviceWorker.controller`))
	}
	s.Must(s.Fill("#compose", "over the upgrade"))
	stored(s)
	upgrade("/a/second/")
	s.Reload()
	runs("/a/second/")

	net.leave()
	for _, later := range []string{"map/map.mjs", "rooms/rooms.mjs", "call/call.mjs"} {
		if !rig.Eval[bool](s, async(`return (await fetch(`+module(later)+`, {cache: 'no-store'})).ok`)) {
			t.Errorf("%s is not held", later)
		}
	}
	reloadAway(s)
	upgrade("/a/third/")
	net.back()
	runs("/a/third/")

	// The click on a notification leads the page to where it points.
	s.Must(s.ClickNotification("#/people"))
	s.Must(s.Wait("the place", `location.hash === '#/people'`))
}

// One request of the installation fails while the event stream stays up.
func TestServiceWorkerIsInstalledAfterALostRequest(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	net := newWiFi(alice)
	var failed atomic.Bool
	net.with(func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/cameras/cameras.mjs") && !failed.Swap(true) { // only the worker loads it here
			w.WriteHeader(http.StatusBadGateway)
			return true
		}
		return false
	})
	s := rig.Window(t, small)
	s.Must(s.Open(net.URL))
	login(s, alice)
	alice.Poll("the request that fails", func() (bool, error) { return failed.Load(), nil })
	pageIsHeld(s)
}

// A browser that gives no storage still sends what waits, and asks before its tab is left.
func TestWithoutStorage(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := rig.Window(t, browser.PageOptions{Script: `IDBFactory.prototype.open = () => { throw new DOMException('', 'SecurityError'); };`})
	s.Must(s.Open(net.URL))
	login(s, alice)
	openChat(s, "bob")
	const free = `dispatchEvent(new Event('beforeunload', {cancelable: true}))`
	net.leave()
	write(s, "#compose", "one")
	s.Must(s.Attach(file(t, "two.txt", []byte("two"))))
	s.Shows(".upload", "Waiting for the node")
	s.Must(s.Wait("the question", "!"+free))
	alice.Run("lock")
	net.back()
	s.Shows("#login", "locked your keys")
	login(s, alice)
	exactly(bob, "alice", "one")
	received(bob, "alice", "two.txt")
	s.Must(s.Wait("no question", free))
}
