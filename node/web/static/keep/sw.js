// @ts-check
// The service worker. It holds the document and the files of one version of the page,
// and lets every other request pass: it never sees an answer of the API. The node
// fills in the tree and its files, see serviceworker.go.
const TREE = '@assets/';
const FILES = ['@files'];
const SEALS = '/v/tweetnacl-1.0.3.js'; // as in seal.mjs; the map's libraries come when it is opened
const PATIENCE_MS = 4000; // for the document: out of reach, a request fails only after minutes

const worker = /** @type {any} */ (globalThis);
const language = new URLSearchParams(location.search).get('lang');

/** Other languages are kept once they are used. */
const wanted = (/** @type {string} */ name) => [undefined, 'en', language].includes(/(?:^|\/)lang\/([\w-]+)\.mjs$/.exec(name)?.[1]);

/** Two at a time, since the page is in use meanwhile. The document comes last, and only its own. */
async function install() {
  const cache = await caches.open(TREE);
  const cached = new Set((await cache.keys()).map(({ url }) => new URL(url).pathname)); // by an interrupted installation
  const paths = [SEALS, ...FILES.filter(wanted).map((name) => TREE + name)].values();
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

const held = (/** @type {string} */ path) => caches.match(path, { cacheName: TREE, ignoreVary: true });

/** The node's document whenever it answers. A page from here asks whether it is still the node's, see app.mjs. */
async function documentFor(/** @type {Request} */ request) {
  const asked = fetch(request);
  const late = new Promise((resolve) => { setTimeout(resolve, PATIENCE_MS); });
  return await Promise.race([asked.catch(() => null), late]) ?? await held('/') ?? asked;
}

async function fileFor(/** @type {Request} */ request) {
  const have = await held(request.url);
  if (have) return have;
  const answer = await fetch(request);
  const copy = answer.clone();
  if (answer.status === 200) caches.open(TREE).then((cache) => cache.put(request.url, copy)).catch(() => {}); // without room it is asked for again
  return answer;
}

/** Brings the page to the front, at the place that the notification names. */
async function show(/** @type {string} */ hash) {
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
  else if (pathname.startsWith(TREE) || pathname === SEALS) e.respondWith(fileFor(e.request));
});
worker.addEventListener('notificationclick', (/** @type {any} */ e) => {
  const hash = String(e.notification.data?.hash);
  e.notification.close();
  e.waitUntil(show(hash.startsWith('#/') ? hash : ''));
});
