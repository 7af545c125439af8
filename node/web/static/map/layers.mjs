// @ts-check
// Layers from KML, KMZ, GPX and GeoJSON files, which the node converts. Those of the node's
// map folder are for all its users. One from a chat is held only in this page's memory: it is drawn
// at once if it was shared as a layer, and otherwise when the user opens it.
import * as api from '../lib/api.mjs';
import { until } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { changed, isOwn, listen, on } from '../model.mjs';
import { nameText } from '../ui/parts.mjs';
import { thinned } from './marks.mjs';
import { look, objectThing } from './things.mjs';
import { pathOf } from './upload.mjs';

/** @typedef {import('./files.mjs').MapFile} MapFile */
/** @typedef {{file: MapFile, things: import('./things.mjs').Thing[], hidden?: import('./things.mjs').Thing[], showsHidden?: boolean, skipped?: number, failed?: boolean, loading?: boolean}} Layer */

const PATIENCE_MS = 300000; // megabytes over a thin link
const MOST_POINTS = 20000; // of one line
const SHARED_TYPE = 'application/vnd.outrider.layer+json';
const MAX_SHARED = 8;
const MAX_SHARED_BYTES = 8 << 20; // of all together
const COLOUR = '#a565e0';
/** @type {Record<string, string>} */
const KINDS = { Point: 'marker', LineString: 'line', Polygon: 'area' };

/** By keyOf. @type {Map<string, Layer>} */
const layers = new Map();
/** The layers that were shared in the user's chats. @type {MapFile[]} */
let shared = [];
let searches = 0;

export const keyOf = (/** @type {MapFile} */ file) => file.message ?? file.name;
export const titleOf = (/** @type {MapFile} */ file) => text.label(file.name.replace(/\.\w+$/, ''), 100);
export const layerOf = (/** @type {MapFile} */ file) => layers.get(keyOf(file));
/** Returns the shapes to draw. Those that the file hides are drawn only on request. */
export const shapesOf = (/** @type {Layer} */ layer) => (layer.showsHidden ? layer.things.concat(layer.hidden ?? []) : layer.things);
const loadedFromChats = () => [...layers.values()].map((l) => l.file).filter((file) => file.message);

/** @param {string} key */
export function closeLayer(key) {
  layers.delete(key);
  if (shared.some((file) => file.message === key)) findShared(); // another may take its place
  shared = shared.filter((file) => file.message !== key);
  changed('map-layers');
}

/** Returns the layers from chats, except those that the user shared from this node's files. @param {MapFile[]} stored */
export function chatLayers(stored = []) {
  const isStored = (/** @type {MapFile} */ file) => file.own && stored.some((s) => s.name === file.name && s.size === file.size);
  return [...loadedFromChats(), ...shared.filter((file) => !layerOf(file))].filter((file) => !isStored(file));
}

/** @type {(m: any) => MapFile} */
const fileOf = (m) => ({ name: m.file.name, size: m.file.size, message: m.id, expires: m.expires, kind: 'layer', tag: '', min_zoom: 0, max_zoom: 0, bounds: [], removable: true });

const isShared = (/** @type {any} */ m) => m.file?.media_type === SHARED_TYPE && m.file.complete && !m.burn_s && !(until(m.expires) <= 0);

/** Finds the newest shared layers. A sender's newer layer replaces their older one of that name. */
async function findShared() {
  searches++;
  const search = searches;
  const found = await api.call('GET', '/search?q=.geojson&limit=100').catch(() => null);
  if (!found || search !== searches) return;
  const all = /** @type {any[]} */ (found.messages ?? []).filter(isShared);
  /** @type {MapFile[]} */
  const newest = [];
  let room = MAX_SHARED_BYTES;
  for (const m of all) {
    if (newest.length === MAX_SHARED || m.file.size > room || m !== all.find((x) => x.from.id === m.from.id && x.file.name === m.file.name)) continue;
    room -= m.file.size;
    newest.push({ ...fileOf(m), sender: nameText(m.from), own: isOwn(m), removable: false });
  }
  for (const file of shared) if (!newest.some((x) => x.message === file.message)) layers.delete(keyOf(file));
  for (const file of newest) Object.assign(layerOf(file)?.file ?? {}, { sender: file.sender, own: file.own, removable: false }); // opened from its chat before
  shared = newest;
  changed('map-layers');
}

/** Keeps the shared layers current, with the topic 'map-layers'. Returns a function that ends it. */
export function followShared() {
  findShared();
  return listen((type, m) => {
    if (type === 'reset' || type === 'policy' || (isShared(m) && !shared.some((file) => file.message === m.id))) findShared();
  });
}

// A layer goes with its message.
on('forgotten', () => {
  layers.clear();
  shared = [];
  searches++;
});
listen((type, data) => {
  for (const { message = '' } of chatLayers()) {
    if (data.id !== message && !['marks', 'policy', 'reset'].includes(type)) continue;
    api.message(message).then((m) => m.file || closeLayer(message), (e) => e.status && closeLayer(message));
  }
});

/** @type {(file: MapFile) => Promise<Layer>} */
async function load(file) {
  const path = file.message ? `${pathOf('layer')}${api.query({ message: file.message })}` : pathOf(file.name);
  const { features, bbox, skipped } = await api.call('GET', path, { signal: AbortSignal.timeout(PATIENCE_MS) });
  const things = (/** @type {boolean} */ hidden) => /** @type {any[]} */ (features).flatMap(({ geometry: { type, coordinates }, properties: p }, i) => {
    if (Boolean(p.hidden) !== hidden) return [];
    const line = /** @type {any[]} */ (thinned(type === 'Point' ? [coordinates] : type === 'Polygon' ? coordinates[0] : coordinates, MOST_POINTS));
    const colour = p.stroke ?? COLOUR;
    return objectThing({ id: `${keyOf(file)}/${i}`, layer: titleOf(file), kind: KINDS[type], label: p.name, remarks: p.description, colour, fill: colour, points: line.map(([lon, lat]) => [lat, lon]) }) ?? [];
  });
  return { file: { ...file, bounds: bbox }, things: things(false), hidden: things(true), skipped };
}

/** @param {any} m */
export async function openMessage(m) {
  const layer = await load(shared.find((file) => file.message === m.id) ?? fileOf(m));
  layers.set(m.id, layer);
  return layer.file;
}

/** The layers that are switched on. Those not here yet are fetched, and then loaded is called. @type {(files: MapFile[], now: number, loaded: () => void) => Layer[]} */
export function shownLayers(files, now, loaded) {
  for (const file of chatLayers()) if (Date.parse(file.expires ?? '') <= now) closeLayer(keyOf(file));
  return [...chatLayers(files), ...files].filter((file) => file.kind === 'layer' && !look.hidden.has(keyOf(file))).map((file) => {
    const held = layerOf(file);
    if (held?.file.tag === file.tag) return held;
    const layer = { file, things: [], loading: true };
    layers.set(keyOf(file), layer);
    load(file).catch((e) => (e.code === 'bad_request' && file.message ? { file: { ...file, problem: e.message } } : { failed: true })).then((result) => { Object.assign(layer, result, { loading: false }); loaded(); });
    return layer;
  });
}

export const retryLayers = () => layers.forEach((layer, key) => layer.failed && layers.delete(key));
