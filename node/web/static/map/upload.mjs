// @ts-check
// Uploads a map file to the node, resuming at the offset that the node reports. Maps are too large
// for an encrypted copy in the browser, so after a reload the user must pick the file again.
import * as api from '../lib/api.mjs';
import { changed, state } from '../model.mjs';

const RETRY_MS = 2000;
const STALL_MS = 45000; // without progress for this long, the connection counts as dead
const CONVERTED_BYTES_PER_MS = 1000; // the speed of a slow node
const TEMPORARY_ERRORS = ['unreachable', 'no_session', 'locked', 'wrong_offset', 'busy'];

/** @typedef {import('./files.mjs').MapFile} MapFile */

/**
 * The page's single upload, and the last upload's error. Changes are announced on the topic
 * 'map-upload'.
 * @type {{going: {name: string, size: number, have: number, waits: boolean, stop: AbortController} | null, error: unknown}}
 */
export const upload = { going: null, error: null };

export const pathOf = (/** @type {string} */ name) => `/maps/${encodeURIComponent(name)}`;

/**
 * Sends a POST with XMLHttpRequest, because fetch does not report upload progress. A request
 * without a body has no timeout.
 * @param {string} path
 * @param {{body: Blob, user: string, signal: AbortSignal, progress: (sent: number) => void}} [transfer]
 * @returns {Promise<MapFile>}
 */
function post(path, transfer) {
  return new Promise((resolve, reject) => {
    transfer?.signal.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const stop = () => xhr.abort();
    let timer = transfer && setTimeout(stop, STALL_MS);
    xhr.open('POST', `/v1${path}`);
    for (const [name, value] of Object.entries(api.headersFor(transfer?.user))) xhr.setRequestHeader(name, String(value));
    xhr.responseType = 'json';
    xhr.upload.onprogress = (e) => {
      clearTimeout(timer);
      timer = setTimeout(stop, STALL_MS + (e.loaded === e.total ? e.total / CONVERTED_BYTES_PER_MS : 0));
      transfer?.progress(e.loaded);
    };
    xhr.onloadend = () => {
      clearTimeout(timer);
      transfer?.signal.removeEventListener('abort', stop);
      if (xhr.status === 201) resolve(xhr.response);
      else reject(xhr.status ? api.refusal(xhr.status, xhr.response, null) : new api.ApiError(0, 'unreachable'));
    };
    transfer?.signal.addEventListener('abort', stop);
    xhr.send(transfer?.body);
  });
}

/**
 * Adds a message's file to the node's maps.
 * @type {(name: string, id: string) => Promise<MapFile>}
 */
export const addMessage = (name, id) => post(`${pathOf(name)}?message=${encodeURIComponent(id)}`);

/**
 * Hashes samples of a file, to tell it from another of the same name and size. The modification
 * time is no use: phones give a file a new one each time it is picked.
 * @param {File} file
 */
async function fingerprintOf(file) {
  const [samples, length] = [16, 4096];
  let sum = 0x811c9dc5; // FNV-1a; plain http has no crypto.subtle
  for (let i = 0; i <= samples; i++) {
    const at = Math.floor(Math.max(0, file.size - length) * i / samples);
    for (const b of new Uint8Array(await file.slice(at, at + length).arrayBuffer())) sum = Math.imul(sum ^ b, 0x01000193);
  }
  return (sum >>> 0).toString(16);
}

let warnedOfLog = ''; // the name of the last file that was refused because it may be open

/**
 * Rejects a file whose header shows that it has the wrong format or is truncated. The page checks
 * this itself, because a browser would not see the node's refusal until the upload had finished.
 * @param {File} file
 */
async function checkHeader(file) {
  const start = await file.slice(0, 15).text();
  if (/\.pmtiles$/i.test(file.name) && !start.startsWith('PMTiles')) throw new api.ApiError(0, 'format');
  if (!/\.(mbtiles|gpkg)$/i.test(file.name)) return;
  if (start !== 'SQLite format 3' || file.size < 100) throw new api.ApiError(0, 'format');
  const head = new DataView(await file.slice(0, 100).arrayBuffer());
  const pageSize = head.getUint16(16, true) * 256;
  const pages = head.getUint32(28);
  const pageCountValid = head.getUint32(24) === head.getUint32(92);
  if (pageCountValid && pages * pageSize > file.size) throw new api.ApiError(0, 'short');
  const usesLog = head.getUint8(18) === 2; // a browser cannot see whether a write-ahead log lies beside the file
  if (usesLog && warnedOfLog !== file.name) {
    warnedOfLog = file.name;
    throw new api.ApiError(0, 'open');
  }
}

/**
 * Uploads a file, with retries, until the node has it, refuses it, or the user stops. Resolves to
 * null unless it succeeded; upload.error then has any error.
 * @param {File} file
 * @returns {Promise<MapFile | null>}
 */
export async function addFile(file) {
  const current = { name: file.name, size: file.size, have: 0, waits: false, stop: new AbortController() };
  const user = state.me?.id ?? '';
  const { signal } = current.stop;
  const update = (/** @type {Partial<typeof current>} */ changes) => { Object.assign(current, changes); changed('map-upload'); };
  Object.assign(upload, { going: current, error: null });
  update({});
  try {
    await checkHeader(file);
    while (!signal.aborted && state.me?.id === user) {
      try {
        const path = `${pathOf(file.name)}?upload=${await fingerprintOf(file)}`; // fails once the file is gone
        const { have } = await api.call('POST', `${path}&fits=${file.size}`, { user, quiet: true });
        update({ have, waits: false });
        return await post(`${path}&size=${file.size}&at=${have}`, { body: file.slice(have), user, signal, progress: (n) => update({ have: have + n }) });
      } catch (/** @type {any} */ e) {
        if (signal.aborted) break;
        // If the whole file was sent and the map exists, the upload succeeded and only its response
        // was lost.
        if (e.code === 'exists' && current.have === file.size) return await findUploaded(file, e);
        if (!TEMPORARY_ERRORS.includes(e.code)) throw e;
        update({ waits: true });
        await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); signal.onabort = resolve; });
      }
    }
  } catch (e) {
    upload.error = e;
  } finally {
    if (upload.going === current) upload.going = null;
    update({});
  }
  return null;
}

/**
 * Finds the map that the node has made from an uploaded file. If there is none, rejects with the
 * error `refusal`.
 * @type {(file: File, refusal: unknown) => Promise<MapFile>}
 */
async function findUploaded(file, refusal) {
  const { maps } = await api.call('GET', '/maps');
  const stored = file.name.replace(/\.(mbtiles|gpkg)$/i, '.pmtiles').replace(/\.(km[lz]|gpx|geojson)$/i, '.geojson');
  return maps.find((/** @type {MapFile} */ m) => m.name === stored && (m.size === file.size || !/\.pmtiles$/i.test(file.name))) ?? Promise.reject(refusal);
}

/**
 * Stops the upload and deletes the partial file on the node.
 * @param {string} name
 */
export function giveUp(name) {
  upload.going?.stop.abort();
  return api.call('DELETE', `${pathOf(name)}?upload=`);
}
