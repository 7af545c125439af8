// @ts-check
// The browser's storage, shared by all tabs. It sees sealed values only. What it
// refuses (a private window, a full phone) stays in this tab's memory.

const TABLE = 'sealed';
const END = '\uffff';

/** @type {Map<string, any>} null: removed */
const refused = new Map();

/** @type {Promise<IDBDatabase> | null} */
let opened = null;

function database() {
  opened ??= new Promise((resolve, reject) => {
    const r = indexedDB.open('outrider', 1);
    r.onupgradeneeded = () => r.result.createObjectStore(TABLE);
    r.onerror = () => reject(r.error);
    r.onsuccess = () => {
      r.result.onclose = r.result.onversionchange = () => { r.result.close(); opened = null; };
      resolve(r.result);
    };
  });
  return opened;
}

/**
 * Runs one transaction. They take effect in the order of the calls.
 * @template T
 * @param {IDBTransactionMode} mode
 * @param {(table: IDBObjectStore) => T} work
 * @returns {Promise<T>}
 */
async function transact(mode, work) {
  const tx = (await database()).transaction(TABLE, mode);
  const result = work(tx.objectStore(TABLE));
  return new Promise((resolve, reject) => {
    tx.oncomplete = () => resolve(result);
    tx.onabort = () => reject(tx.error);
  });
}

const from = (/** @type {string} */ prefix) => IDBKeyRange.bound(prefix, prefix + END);

/**
 * One change: a value for a key, or with null the end of all whose keys begin so.
 * With needs it is made only while that key is there.
 * @typedef {{key: string, value: any, needs?: string}} Change
 */

/**
 * Makes the changes in one go. False: the storage has refused all. Null: a needed key is not there.
 * @param {Change[]} changes
 */
export const tryWrite = (changes) => transact('readwrite', (table) => {
  const outcome = { done: /** @type {true | null} */ (true) };
  for (const { key, value, needs } of changes) {
    if (value === null) table.delete(from(key));
    else if (!needs) table.put(value, key);
    else {
      const needed = table.getKey(needs);
      needed.onsuccess = () => {
        if (needed.result) table.put(value, key);
        else outcome.done = null;
      };
    }
  }
  return outcome;
}).then((outcome) => outcome.done, () => false);

/**
 * Makes the changes, in memory if it must.
 * @param {Change[]} changes
 */
export async function write(changes) {
  const made = changes.map((c) => (refused.has(c.key) ? { ...c, needs: undefined } : c));
  for (const c of changes) refused.set(c.key, c.value);
  writing++;
  const done = await tryWrite(made);
  writing--;
  if (done !== false) for (const c of changes) if (refused.get(c.key) === c.value) refused.delete(c.key);
}

let writing = 0;

/** Whether something would go with this tab. */
export const failing = () => writing === 0 && [...refused].some(([key, value]) => value !== null && key.includes('/'));

/** @param {string} key */
export const read = async (key) => (refused.has(key) ? refused.get(key) : (await transact('readonly', (table) => table.get(key)).catch(() => null))?.result);

/**
 * All values whose keys begin with prefix, by the rest of their keys. whole: the storage has answered.
 * @param {string} prefix
 */
export async function list(prefix) {
  const found = await transact('readonly', (table) => [table.getAllKeys(from(prefix)), table.getAll(from(prefix))]).catch(() => null);
  const all = new Map(found?.[0].result.map((key, i) => [String(key), found[1].result[i]]));
  for (const [key, value] of refused) all.set(key, value);
  return { whole: found !== null, values: new Map([...all].filter(([key, value]) => value !== null && key.startsWith(prefix)).map(([key, value]) => [key.slice(prefix.length), value])) };
}

const channel = new BroadcastChannel('outrider');

/**
 * Tells the other tabs. It carries random names and numbers, never a text.
 * @param {{changed?: true, busy?: string, sent?: number}} news
 */
export const tell = (news) => channel.postMessage(news);

/** @param {(news: {changed?: true, busy?: string, sent?: number}) => void} fn */
export const hear = (fn) => channel.addEventListener('message', (e) => fn(e.data));
