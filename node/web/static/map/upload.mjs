// @ts-check
// Brings a map file to the node, from where the node says that it stopped. A map is too
// large for the browser to keep a sealed copy, so after a reload it is chosen again.
import * as api from '../lib/api.mjs';
import { changed, state } from '../model.mjs';

const AGAIN_MS = 2000;
const SILENCE_MS = 45000; // without progress: the connection is taken for dead
const CONVERTED_PER_MS = 1000; // bytes, on a slow node
const PASSING = ['unreachable', 'no_session', 'locked', 'wrong_offset', 'busy'];

/** @typedef {import('./files.mjs').MapFile} MapFile */

/**
 * The one upload of this page, and why the last one failed. Its topic is 'map-upload'.
 * @type {{going: {name: string, size: number, have: number, waits: boolean, stop: AbortController} | null, error: unknown}}
 */
export const upload = { going: null, error: null };

export const pathOf = (/** @type {string} */ name) => `/maps/${encodeURIComponent(name)}`;

/**
 * XMLHttpRequest, because fetch tells nothing of an upload's progress. A call without a body has no time limit.
 * @param {string} path
 * @param {{body: Blob, user: string, signal: AbortSignal, progress: (sent: number) => void}} [rest]
 * @returns {Promise<MapFile>}
 */
function post(path, rest) {
  return new Promise((resolve, reject) => {
    rest?.signal.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const stop = () => xhr.abort();
    let timer = rest && setTimeout(stop, SILENCE_MS);
    xhr.open('POST', `/v1${path}`);
    for (const [name, value] of Object.entries(api.headersFor(rest?.user))) xhr.setRequestHeader(name, String(value));
    xhr.responseType = 'json';
    xhr.upload.onprogress = (e) => {
      clearTimeout(timer);
      timer = setTimeout(stop, SILENCE_MS + (e.loaded === e.total ? e.total / CONVERTED_PER_MS : 0));
      rest?.progress(e.loaded);
    };
    xhr.onloadend = () => {
      clearTimeout(timer);
      rest?.signal.removeEventListener('abort', stop);
      if (xhr.status === 201) resolve(xhr.response);
      else reject(xhr.status ? api.refusal(xhr.status, xhr.response, null) : new api.ApiError(0, 'unreachable'));
    };
    rest?.signal.addEventListener('abort', stop);
    xhr.send(rest?.body);
  });
}

/** Makes a map of the file of a message. @type {(name: string, id: string) => Promise<MapFile>} */
export const addMessage = (name, id) => post(`${pathOf(name)}?message=${encodeURIComponent(id)}`);

/**
 * Tells a file from another of its name and size by samples: phones give each choice a new date.
 * @param {File} file
 */
async function keyOf(file) {
  const [samples, length] = [16, 4096];
  let sum = 0x811c9dc5; // FNV-1a; plain http has no crypto.subtle
  for (let i = 0; i <= samples; i++) {
    const at = Math.floor(Math.max(0, file.size - length) * i / samples);
    for (const b of new Uint8Array(await file.slice(at, at + length).arrayBuffer())) sum = Math.imul(sum ^ b, 0x01000193);
  }
  return (sum >>> 0).toString(16);
}

/** Refuses what need not be sent to be judged: a browser hears no refusal while it uploads. @param {File} file */
async function checkStart(file) {
  const start = await file.slice(0, 15).text();
  if (/\.pmtiles$/i.test(file.name) && !start.startsWith('PMTiles')) throw new api.ApiError(0, 'format');
  if (!/\.(mbtiles|gpkg)$/i.test(file.name)) return;
  if (start !== 'SQLite format 3' || file.size < 100) throw new api.ApiError(0, 'format');
  const head = new DataView(await file.slice(0, 100).arrayBuffer());
  const [pageSize, pages, counted] = [head.getUint16(16, true) * 256, head.getUint32(28), head.getUint32(24) === head.getUint32(92)];
  if (counted && pages * pageSize > file.size) throw new api.ApiError(0, 'short');
}

/**
 * Sends a file until the node has it, refuses it, or the user stops it.
 * @param {File} file
 * @returns {Promise<MapFile | null>}
 */
export async function addFile(file) {
  const going = { name: file.name, size: file.size, have: 0, waits: false, stop: new AbortController() };
  const [user, { signal }] = [state.me?.id ?? '', going.stop];
  const tell = (/** @type {Partial<typeof going>} */ news) => { Object.assign(going, news); changed('map-upload'); };
  Object.assign(upload, { going, error: null });
  tell({});
  try {
    await checkStart(file);
    while (!signal.aborted && state.me?.id === user) {
      try {
        const path = `${pathOf(file.name)}?upload=${await keyOf(file)}`; // fails once the file is gone
        const { have } = await api.call('POST', `${path}&fits=${file.size}`, { user, quiet: true });
        tell({ have, waits: false });
        return await post(`${path}&size=${file.size}&at=${have}`, { body: file.slice(have), user, signal, progress: (n) => tell({ have: have + n }) });
      } catch (/** @type {any} */ e) {
        if (signal.aborted) break;
        if (e.code === 'exists' && going.have === file.size) return await arrived(file, e); // only the answer was lost
        if (!PASSING.includes(e.code)) throw e;
        tell({ waits: true });
        await new Promise((resolve) => { setTimeout(resolve, AGAIN_MS); signal.onabort = resolve; });
      }
    }
  } catch (e) {
    upload.error = e;
  } finally {
    if (upload.going === going) upload.going = null;
    tell({});
  }
  return null;
}

/** @type {(file: File, refusal: unknown) => Promise<MapFile>} */
async function arrived(file, refusal) {
  const { maps } = await api.call('GET', '/maps');
  const stored = file.name.replace(/\.(mbtiles|gpkg)$/i, '.pmtiles').replace(/\.(km[lz]|gpx|geojson)$/i, '.geojson');
  return maps.find((/** @type {MapFile} */ m) => m.name === stored && (m.size === file.size || !/\.pmtiles$/i.test(file.name))) ?? Promise.reject(refusal);
}

/** Stops the upload, and frees the node's disk. @param {string} name */
export function giveUp(name) {
  upload.going?.stop.abort();
  return api.call('DELETE', `${pathOf(name)}?upload=`);
}
