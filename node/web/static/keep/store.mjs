// @ts-check
// The IndexedDB key-value store that all tabs share. Callers encrypt their records before they
// store them. Writes that the browser refuses (private window, full storage) stay in this tab's
// memory.

const TABLE = 'sealed';
const PREFIX_END = '\uffff';

/**
 * Values that are being written or were refused. null marks a removal.
 * @type {Map<string, any>}
 */
const unwritten = new Map();

/** @type {Promise<IDBDatabase> | null} */
let connection = null;

function database() {
  connection ??= new Promise((resolve, reject) => {
    const request = indexedDB.open('outrider', 1);
    request.onupgradeneeded = () => request.result.createObjectStore(TABLE);
    request.onerror = () => reject(request.error);
    request.onsuccess = () => {
      const onLost = () => {
        request.result.close();
        connection = null;
      };
      request.result.onversionchange = onLost;
      request.result.onclose = onLost;
      resolve(request.result);
    };
  });
  return connection;
}

/**
 * The transactions that still need this page's script. WebKit freezes a page that is left, and such a
 * transaction would then block the storage for the next page. So these are aborted, and all others
 * are committed at once.
 * @type {Set<IDBTransaction>}
 */
const uncommitted = new Set();
/** @type {Promise<unknown> | null} is set while the page is left, and resolves at its return */
let pageReturn = null;
let departures = 0;

addEventListener('pageshow', () => { pageReturn = null; });
addEventListener('pagehide', () => {
  departures++;
  pageReturn = new Promise((resolve) => { addEventListener('pageshow', resolve, { once: true }); });
  uncommitted.forEach((tx) => tx.abort());
  uncommitted.clear();
});

/**
 * Runs one transaction. Transactions take effect in call order.
 * @template T
 * @param {IDBTransactionMode} mode
 * @param {(table: IDBObjectStore, exists: (key: string) => boolean) => T} work
 * @param {string[]} asked the keys for which work calls `exists`
 * @returns {Promise<T>}
 */
async function transact(mode, work, asked = []) {
  const db = await database();
  if (asked.length && pageReturn) throw new Error('the page has been left');
  const tx = db.transaction(TABLE, mode);
  const table = tx.objectStore(TABLE);
  const lookups = new Map(asked.map((key) => [key, table.getKey(key)]));
  return new Promise((resolve, reject) => {
    const commit = () => {
      uncommitted.delete(tx);
      try {
        const result = work(table, (key) => Boolean(lookups.get(key)?.result));
        tx.oncomplete = () => resolve(result);
        tx.commit?.();
      } catch (e) {
        reject(e);
      }
    };
    tx.onabort = () => {
      uncommitted.delete(tx);
      reject(tx.error);
    };
    const last = [...lookups.values()].at(-1);
    if (!last) {
      commit();
      return;
    }
    uncommitted.add(tx);
    last.onsuccess = commit;
  });
}

const prefixRange = (/** @type {string} */ prefix) => IDBKeyRange.bound(prefix, prefix + PREFIX_END);

/**
 * Sets `key` to `value`. A null value deletes every key that begins with `key`. If `needs` names
 * another key, the value is set only if that key existed before the transaction.
 * @typedef {{key: string, value: any, needs?: string}} Change
 */

/**
 * Applies the changes in one transaction. Resolves to true on success, false if the storage refused
 * them all, and null if a needed key was missing.
 * @param {Change[]} changes
 */
export function tryWrite(changes) {
  const needed = new Set(changes.flatMap(({ value, needs }) => (value !== null && needs ? [needs] : [])));
  return transact('readwrite', (table, exists) => {
    let done = /** @type {true | null} */ (true);
    for (const { key, value, needs } of changes) {
      if (value === null) table.delete(prefixRange(key));
      else if (!needs || exists(needs)) table.put(value, key);
      else done = null;
    }
    return done;
  }, [...needed]).catch(() => false);
}

/**
 * Is tryWrite for values that never change. It tries again when a page that was left meanwhile returns.
 * @param {Change[]} changes
 * @returns {Promise<boolean | null>}
 */
export async function tryWriteConstant(changes) {
  await pageReturn;
  const before = departures;
  const done = await tryWrite(changes);
  return done === false && departures > before ? tryWriteConstant(changes) : done;
}

/**
 * Applies the changes, and keeps them in memory if the storage refuses them.
 * @param {Change[]} changes
 */
export async function write(changes) {
  const adjusted = changes.map((c) => (unwritten.has(c.key) ? { ...c, needs: undefined } : c));
  for (const c of changes) unwritten.set(c.key, c.value);
  pendingWrites++;
  const done = await tryWrite(adjusted);
  pendingWrites--;
  if (done !== false) for (const c of changes) if (unwritten.get(c.key) === c.value) unwritten.delete(c.key);
}

let pendingWrites = 0;

/** Reports whether the storage has refused a record, which closing this tab would lose. */
export const failing = () => pendingWrites === 0 && [...unwritten].some(([key, value]) => value !== null && key.includes('/'));

/** @param {string} key */
export const read = async (key) => (unwritten.has(key) ? unwritten.get(key) : (await transact('readonly', (table) => table.get(key)).catch(() => null))?.result);

/**
 * Returns the values whose keys begin with `prefix`, keyed by the rest of the key. In the result,
 * `whole` is false if the storage could not be read.
 * @param {string} prefix
 */
export async function list(prefix) {
  const found = await transact('readonly', (table) => [table.getAllKeys(prefixRange(prefix)), table.getAll(prefixRange(prefix))]).catch(() => null);
  const all = new Map(found?.[0].result.map((key, i) => [String(key), found[1].result[i]]));
  for (const [key, value] of unwritten) all.set(key, value);
  return { whole: found !== null, values: new Map([...all].filter(([key, value]) => value !== null && key.startsWith(prefix)).map(([key, value]) => [key.slice(prefix.length), value])) };
}

const channel = new BroadcastChannel('outrider');

/**
 * Broadcasts to the other tabs. The message holds only random IDs and numbers, never text.
 * @param {{changed?: true, busy?: string, sent?: number}} message
 */
export const tell = (message) => channel.postMessage(message);

/**
 * Subscribes to the other tabs' broadcasts.
 * @param {(news: {changed?: true, busy?: string, sent?: number}) => void} fn
 */
export const hear = (fn) => channel.addEventListener('message', (e) => fn(e.data));
