// @ts-check
// Hands a file to the node: a small one in one request, a large one in parts, from
// where the node says that it stopped.
import * as api from '../lib/api.mjs';
import { PART, partAt, whole } from './files.mjs';

const SILENCE_MS = 45000; // without progress: the connection is taken for dead
const SEALED_PER_MS = 500; // bytes that the smallest board turns into a message
const MOST_SETBACKS = 3;

/** @typedef {import('./shelf.mjs').Entry} Entry */
/** @typedef {{user: string, signal: AbortSignal, progress: (sent: number) => void}} Run */

export const isLarge = (/** @type {Entry} */ e) => e.kind === 'file' && e.size > PART;

const pathOf = (/** @type {string} */ id, /** @type {Entry} */ e) => `/uploads/${id}?size=${e.size}`;

/**
 * Sends the file of an entry and resolves with the message.
 * @param {string} id
 * @param {Entry} e
 * @param {Run} run
 */
export async function upload(id, e, run) {
  const send = `/files${api.query({ in: e.to, name: e.name, ...e.options })}`;
  const headers = { 'Idempotency-Key': id, 'Content-Type': /^[\w.+-]+\/[\w.+-]+$/.test(e.type) ? e.type : 'application/octet-stream' };
  const patience = SILENCE_MS + e.size / SEALED_PER_MS;
  for (let setbacks = 0; isLarge(e); setbacks++) {
    try {
      await parts(id, e, run);
      return await post(`${send}&upload=${id}&size=${e.size}`, null, headers, run, patience);
    } catch (/** @type {any} */ error) {
      if (error.code === 'no_room_for_upload') break;
      if (error.code !== 'wrong_offset' || setbacks === MOST_SETBACKS) throw error;
    }
  }
  await discard(id, e, run.user);
  return post(send, await whole(id, e.size), headers, run, patience);
}

/**
 * @param {string} id
 * @param {Entry} e
 * @param {Run} run
 */
async function parts(id, e, run) {
  let { have } = await api.call('GET', pathOf(id, e), { user: run.user });
  while (have < e.size) {
    const at = have;
    run.progress(at);
    ({ have } = await post(`${pathOf(id, e)}&at=${at}`, await partAt(id, at), {}, { ...run, progress: (n) => run.progress(at + n) }, SILENCE_MS));
    if (!(have > at)) throw new api.ApiError(0, 'unreachable');
  }
  run.progress(e.size);
}

/**
 * Frees the node's disk. What it does not hear of ends by itself.
 * @param {string} id
 * @param {Entry} e
 * @param {string} user
 */
export async function discard(id, e, user) {
  if (isLarge(e)) await api.call('DELETE', pathOf(id, e), { user, quiet: true }).catch(() => {});
}

/**
 * XMLHttpRequest, because fetch tells nothing of an upload's progress.
 * @param {string} path
 * @param {XMLHttpRequestBodyInit | null} body
 * @param {Record<string, string>} headers
 * @param {Run} run
 * @param {number} patience ms that the answer may take
 * @returns {Promise<any>}
 */
function post(path, body, headers, run, patience) {
  return new Promise((resolve, reject) => {
    run.signal.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const stop = () => xhr.abort();
    let timer = setTimeout(stop, body ? SILENCE_MS : patience);
    xhr.open('POST', `/v1${path}`);
    for (const [name, value] of Object.entries({ ...api.headersFor(run.user), ...headers })) xhr.setRequestHeader(name, value);
    xhr.upload.onprogress = (e) => {
      clearTimeout(timer);
      timer = setTimeout(stop, e.loaded < e.total ? SILENCE_MS : patience);
      run.progress(e.loaded);
    };
    xhr.onloadend = () => {
      clearTimeout(timer);
      run.signal.removeEventListener('abort', stop);
      if (xhr.status === 401) api.sessionGone();
      if (xhr.status >= 400) reject(api.refusal(xhr.status, xhr.response, xhr.getResponseHeader('Retry-After')));
      else if (xhr.response) resolve(xhr.response);
      else reject(new api.ApiError(0, 'unreachable'));
    };
    xhr.responseType = 'json';
    run.signal.addEventListener('abort', stop);
    xhr.send(body);
  });
}
