// @ts-check
// The libraries of others (vendor/LIST). Each is fetched when it is needed first.
import { h } from '../lib/dom.mjs';

const MAPLIBRE = '/v/maplibre-gl-6.22.0.mjs';
const WORKER = '/v/maplibre-gl-worker-6.22.0.mjs';
const PMTILES = '/v/pmtiles-4.5.0.js';
const BASEMAPS = '/v/basemaps-5.7.2.js';
const MILSYMBOL = '/v/milsymbol-3.0.4.js';
const WORLD = '/v/world-atlas-2.0.2.json';

/**
 * Runs a classic script, and returns what it has named.
 * @param {string} src
 * @param {string} name
 * @returns {Promise<any>}
 */
const script = (src, name) => new Promise((resolve, reject) => {
  const el = h('script', { src, onload: () => resolve(Reflect.get(window, name)), onerror: () => { el.remove(); reject(new Error('no library')); } });
  document.head.append(el);
});

/**
 * Loads once. After a failure load gets a query, since a browser remembers under
 * its address that a module did not come.
 * @param {(again: string) => Promise<any>} load
 */
function once(load) {
  /** @type {Promise<any> | null} */
  let loading = null;
  let again = '';
  return () => loading ??= load(again).catch((e) => {
    [loading, again] = [null, `?${Date.now()}`];
    throw e;
  });
}

/** {maplibre, basemaps, pmtiles} */
export const renderer = once(async (again) => {
  const [maplibre, basemaps, pmtiles] = await Promise.all([import(MAPLIBRE + again), import(BASEMAPS + again), script(PMTILES, 'pmtiles'),
    fetch(WORKER).then((r) => r.arrayBuffer())]); // into the cache now, not after the others
  maplibre.setWorkerUrl(new URL(WORKER, location.href).href);
  return { maplibre, basemaps, pmtiles };
});

export const milsymbol = once(() => script(MILSYMBOL, 'ms'));

export const worldAtlas = once(async () => (await fetch(WORLD)).json());
