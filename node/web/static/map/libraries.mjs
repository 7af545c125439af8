// @ts-check
// Loaders for the map's third-party libraries (vendor/LIST). Each is fetched on first use.
import { h } from '../lib/dom.mjs';

const MAPLIBRE = '/v/maplibre-gl-6.22.0.mjs';
const WORKER = '/v/maplibre-gl-worker-6.22.0.mjs';
const PMTILES = '/v/pmtiles-4.5.0.js';
const BASEMAPS = '/v/basemaps-5.7.2.js';
const MILSYMBOL = '/v/milsymbol-3.0.4.js';
const WORLD = '/v/world-atlas-2.0.2.json';

/**
 * Loads a classic script, and resolves with the value of the global variable `name` that the script
 * defines.
 * @param {string} src
 * @param {string} name
 * @returns {Promise<any>}
 */
const loadScript = (src, name) => new Promise((resolve, reject) => {
  const el = h('script', { src, onload: () => resolve(Reflect.get(window, name)), onerror: () => { el.remove(); reject(new Error('no library')); } });
  document.head.append(el);
});

/**
 * Returns a function that calls load() the first time and caches the result. After a failure, the
 * next call passes a new query string to load(), because browsers remember a failed module import
 * by its URL.
 * @param {(again: string) => Promise<any>} load
 */
function loadOnce(load) {
  /** @type {Promise<any> | null} */
  let loading = null;
  let retryQuery = '';
  return () => {
    loading ??= load(retryQuery).catch((e) => {
      loading = null;
      retryQuery = `?${Date.now()}`;
      throw e;
    });
    return loading;
  };
}

/** Loads the base map's libraries, and resolves with {maplibre, basemaps, pmtiles}. */
export const renderer = loadOnce(async (retryQuery) => {
  const [maplibre, basemaps, pmtiles] = await Promise.all([import(MAPLIBRE + retryQuery), import(BASEMAPS + retryQuery), loadScript(PMTILES, 'pmtiles'),
    fetch(WORKER).then((r) => r.arrayBuffer())]); // prefetch the worker in parallel
  maplibre.setWorkerUrl(new URL(WORKER, location.href).href);
  return { maplibre, basemaps, pmtiles };
});

export const milsymbol = loadOnce(() => loadScript(MILSYMBOL, 'ms'));

export const worldAtlas = loadOnce(async () => (await fetch(WORLD)).json());
