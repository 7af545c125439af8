// @ts-check
// Uploads a file to the node. A small file takes one request. A large file is sent in parts, and an
// interrupted upload resumes at the offset that the node reports.
import * as api from '../lib/api.mjs';
import { PART, partAt, whole } from './files.mjs';

const STALL_MS = 45000; // without progress for this long, the connection counts as dead
const ENCRYPTED_BYTES_PER_MS = 500; // the speed of the slowest supported board
const MIN_AGE_MS = 5000;
const MAX_OFFSET_RETRIES = 3;

/** @typedef {import('./shelf.mjs').Entry} Entry */
/** @typedef {{user: string, signal: AbortSignal, progress: (sent: number) => void}} Run */

export const isLarge = (/** @type {Entry} */ e) => e.kind === 'file' && e.size > PART;

/** How many seconds an entry has waited, if that matters. The node needs no right clock on this device for it. */
export function ageOf(/** @type {Entry} */ e) {
  const waited = Date.now() - e.at;
  return e.at > 0 && waited >= MIN_AGE_MS ? Math.round(waited / 1000) : undefined;
}

const pathOf = (/** @type {string} */ id, /** @type {Entry} */ e) => `/uploads/${id}?size=${e.size}`;

/**
 * Uploads an outbox entry's file and resolves with the resulting message.
 * @param {string} id
 * @param {Entry} e
 * @param {Run} run
 */
export async function upload(id, e, run) {
  const sendPath = () => `/files${api.query({ in: e.to, name: e.name, age_s: ageOf(e), photo: e.photo ? 1 : undefined, ...e.options })}`;
  const headers = { 'Idempotency-Key': id, 'Content-Type': /^[\w.+-]+\/[\w.+-]+$/.test(e.type) ? e.type : 'application/octet-stream' };
  const responseTimeout = STALL_MS + e.size / ENCRYPTED_BYTES_PER_MS;
  for (let retries = 0; isLarge(e); retries++) {
    try {
      await uploadParts(id, e, run);
      return await post(`${sendPath()}&upload=${id}&size=${e.size}`, null, headers, run, responseTimeout);
    } catch (/** @type {any} */ error) {
      if (error.code === 'no_room_for_upload') break;
      if (error.code !== 'wrong_offset' || retries === MAX_OFFSET_RETRIES) throw error;
    }
  }
  await discard(id, e, run.user);
  return post(sendPath(), await whole(id, e.size), headers, run, responseTimeout);
}

/**
 * @param {string} id
 * @param {Entry} e
 * @param {Run} run
 */
async function uploadParts(id, e, run) {
  let { have } = await api.call('GET', pathOf(id, e), { user: run.user });
  while (have < e.size) {
    const at = have;
    run.progress(at);
    ({ have } = await post(`${pathOf(id, e)}&at=${at}`, await partAt(id, at), {}, { ...run, progress: (n) => run.progress(at + n) }, STALL_MS));
    if (!(have > at)) throw new api.ApiError(0, 'unreachable');
  }
  run.progress(e.size);
}

/**
 * Deletes a partial upload to free the node's disk. If the request fails, the upload expires by
 * itself.
 * @param {string} id
 * @param {Entry} e
 * @param {string} user
 */
export async function discard(id, e, user) {
  if (isLarge(e)) await api.call('DELETE', pathOf(id, e), { user, quiet: true }).catch(() => {});
}

/**
 * Sends a POST with XMLHttpRequest, because fetch does not report upload progress.
 * @param {string} path
 * @param {XMLHttpRequestBodyInit | null} body
 * @param {Record<string, string>} headers
 * @param {Run} run
 * @param {number} responseTimeout how long the response may take, in ms
 * @returns {Promise<any>}
 */
function post(path, body, headers, run, responseTimeout) {
  return new Promise((resolve, reject) => {
    run.signal.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const stop = () => xhr.abort();
    let timer = setTimeout(stop, body ? STALL_MS : responseTimeout);
    xhr.open('POST', `/v1${path}`);
    for (const [name, value] of Object.entries({ ...api.headersFor(run.user), ...headers })) xhr.setRequestHeader(name, value);
    xhr.upload.onprogress = (e) => {
      clearTimeout(timer);
      timer = setTimeout(stop, e.loaded < e.total ? STALL_MS : responseTimeout);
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
