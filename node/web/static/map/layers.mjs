// @ts-check
// Layers from KML, KMZ, GPX and GeoJSON files, which the node converts. Those of the node's
// map folder are for all its users. One from a chat is held only in this page's memory.
import * as api from '../lib/api.mjs';
import * as text from '../lib/text.mjs';
import { listen, on } from '../model.mjs';
import { thinned } from './marks.mjs';
import { look, objectThing } from './things.mjs';
import { pathOf } from './upload.mjs';

/** @typedef {import('./files.mjs').MapFile} MapFile */
/** @typedef {{file: MapFile, things: import('./things.mjs').Thing[], skipped?: number, failed?: boolean}} Layer */

const PATIENCE_MS = 300000; // megabytes over a thin link
const MOST_POINTS = 20000; // of one line
const COLOUR = '#a565e0';
/** @type {Record<string, string>} */
const KINDS = { Point: 'marker', LineString: 'line', Polygon: 'area' };

/** By keyOf. @type {Map<string, Layer>} */
const layers = new Map();

export const keyOf = (/** @type {MapFile} */ file) => file.message ?? file.name;
export const titleOf = (/** @type {MapFile} */ file) => text.label(file.name.replace(/\.\w+$/, ''), 100);
export const layerOf = (/** @type {MapFile} */ file) => layers.get(keyOf(file));
export const closeLayer = (/** @type {string} */ key) => layers.delete(key);
export const chatLayers = () => [...layers.values()].map((l) => l.file).filter((file) => file.message);

// A layer goes with its message.
on('forgotten', () => layers.clear());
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
  const things = /** @type {any[]} */ (features).flatMap(({ geometry: { type, coordinates }, properties: p }, i) => {
    const line = /** @type {any[]} */ (thinned(type === 'Point' ? [coordinates] : type === 'Polygon' ? coordinates[0] : coordinates, MOST_POINTS));
    const colour = p.stroke ?? COLOUR;
    return objectThing({ id: `${keyOf(file)}/${i}`, layer: titleOf(file), kind: KINDS[type], label: p.name, remarks: p.description, colour, fill: colour, points: line.map(([lon, lat]) => [lat, lon]) }) ?? [];
  });
  return { file: { ...file, bounds: bbox }, things, skipped };
}

/** @param {any} m */
export async function openMessage(m) {
  const layer = await load({ name: m.file.name, size: m.file.size, message: m.id, expires: m.expires, kind: 'layer', tag: '', min_zoom: 0, max_zoom: 0, bounds: [], removable: true });
  layers.set(m.id, layer);
  return layer.file;
}

/** The layers that are switched on. Those not here yet are fetched, and then loaded is called. @type {(files: MapFile[], now: number, loaded: () => void) => Layer[]} */
export function shownLayers(files, now, loaded) {
  for (const file of chatLayers()) if (Date.parse(file.expires ?? '') <= now) closeLayer(keyOf(file));
  return [...chatLayers(), ...files].filter((file) => file.kind === 'layer' && !look.hidden.has(keyOf(file))).map((file) => {
    const held = layerOf(file);
    if (held?.file.tag === file.tag) return held;
    const layer = { file, things: [] };
    layers.set(keyOf(file), layer);
    load(file).catch(() => ({ failed: true })).then((result) => { Object.assign(layer, result); loaded(); });
    return layer;
  });
}

export const retryLayers = () => layers.forEach((layer, key) => layer.failed && layers.delete(key));
