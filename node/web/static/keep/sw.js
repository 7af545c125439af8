// @ts-check
// The service worker. It caches the HTML document and the static files of one version of the web
// app. All other requests pass through, so it never sees an API response. The node fills in the
// asset prefix and the file list; see serviceworker.go.
const TREE = '@assets/';
const FILES = ['@files'];
// The encryption library that seal.mjs loads. It is the only library that is installed; the map's
// libraries are cached when the map is opened.
const NACL_LIBRARY = '/v/tweetnacl-1.0.3.js';
const DOCUMENT_TIMEOUT_MS = 4000; // without it, an unreachable node takes minutes to fail

const worker = /** @type {any} */ (globalThis);
const language = new URLSearchParams(location.search).get('lang');

/** Only English and the current language are precached. Other languages are cached on first use. */
const shouldPrecache = (/** @type {string} */ name) => [undefined, 'en', language].includes(/(?:^|\/)lang\/([\w-]+)\.mjs$/.exec(name)?.[1]);

/**
 * Caches the files two at a time, because the page is in use meanwhile. The document is cached
 * last, and only if it belongs to this version.
 */
async function install() {
  const cache = await caches.open(TREE);
  const cached = new Set((await cache.keys()).map(({ url }) => new URL(url).pathname)); // by an interrupted installation
  const paths = [NACL_LIBRARY, ...FILES.filter(shouldPrecache).map((name) => TREE + name)].values();
  const fetchAll = async () => { for (const path of paths) if (!cached.has(path)) await cache.add(path); };
  await Promise.all([fetchAll(), fetchAll()]);
  const page = await fetch('/', { cache: 'no-cache' });
  if (!page.ok || !(await page.clone().text()).includes(TREE)) throw new Error('the node has another page by now');
  await cache.put('/', page);
  await worker.skipWaiting();
}

async function activate() {
  for (const name of await caches.keys()) if (name !== TREE) await caches.delete(name);
  await worker.clients.claim();
}

const fromCache = (/** @type {string} */ path) => caches.match(path, { cacheName: TREE, ignoreVary: true });

/**
 * Returns the node's document if it arrives in time, and otherwise the cached one. A cached page
 * checks that its version is still current; see app.mjs.
 */
async function documentFor(/** @type {Request} */ request) {
  const fromNetwork = fetch(request);
  const timeout = new Promise((resolve) => { setTimeout(resolve, DOCUMENT_TIMEOUT_MS); });
  return await Promise.race([fromNetwork.catch(() => null), timeout]) ?? await fromCache('/') ?? fromNetwork;
}

async function fileFor(/** @type {Request} */ request) {
  const hit = await fromCache(request.url);
  if (hit) return hit;
  const response = await fetch(request);
  const copy = response.clone();
  // If the cache is full, the file is fetched again next time.
  if (response.status === 200) caches.open(TREE).then((cache) => cache.put(request.url, copy)).catch(() => {});
  return response;
}

/** Focuses or opens the page at the URL fragment of a clicked notification. */
async function focusPage(/** @type {string} */ hash) {
  const [page] = (await worker.clients.matchAll({ type: 'window', includeUncontrolled: true })).filter((/** @type {{url: string}} */ c) => new URL(c.url).pathname === '/');
  page?.postMessage({ hash });
  await (page ? page.focus() : worker.clients.openWindow(`/${hash}`));
}

worker.addEventListener('install', (/** @type {any} */ e) => e.waitUntil(install()));
worker.addEventListener('activate', (/** @type {any} */ e) => e.waitUntil(activate()));
worker.addEventListener('fetch', (/** @type {any} */ e) => {
  const { origin, pathname } = new URL(e.request.url);
  if (e.request.method !== 'GET' || origin !== location.origin) return;
  if (e.request.mode === 'navigate' && pathname === '/') e.respondWith(documentFor(e.request));
  else if (pathname.startsWith(TREE) || pathname.startsWith('/v/')) e.respondWith(fileFor(e.request));
});
worker.addEventListener('notificationclick', (/** @type {any} */ e) => {
  const hash = String(e.notification.data?.hash);
  e.notification.close();
  e.waitUntil(focusPage(hash.startsWith('#/') ? hash : ''));
});
