// @ts-check
// The base map under the grid: map files rendered by MapLibre. It handles no input and is not told
// any user's position. It only shows the frame (centre, zoom and size) that it is given.
import { tile } from '../keep/tiles.mjs';
import { h } from '../lib/dom.mjs';
import { currentLanguage } from '../lib/i18n.mjs';
import { renderer } from './libraries.mjs';
import { styleOf } from './looks.mjs';
import { boxOf } from './mercator.mjs';

/**
 * @typedef {import('./files.mjs').MapFile} MapFile
 * @typedef {import('./mercator.mjs').Frame} Frame
 */

const MAX_DRAWN_FILES = 4; // each file has about seventy layers

/** @type {boolean | undefined} */
let webGL2Supported;

export function hasWebGL2() {
  if (webGL2Supported === undefined) {
    const gl = h('canvas').getContext('webgl2');
    gl?.getExtension('WEBGL_lose_context')?.loseContext();
    webGL2Supported = Boolean(gl);
  }
  return webGL2Supported;
}

export const theme = () => ['day', 'red'].find((name) => name === document.documentElement.dataset.theme) ?? 'night';

/**
 * Returns the map files that are in view, in drawing order: largest area first. If there are too
 * many, it keeps those whose area is closest to the view's.
 * @type {(files: MapFile[], f: Frame) => MapFile[]}
 */
function inView(files, frame) {
  const b = boxOf(frame);
  const size = (/** @type {MapFile} */ { bounds: [w, s, e, n] }) => (e - w) * (n - s);
  const sizeMismatch = (/** @type {MapFile} */ m) => Math.abs(Math.log(size(m) / ((b.east - b.west) * (b.north - b.south))));
  return files.filter(({ bounds: [w, s, e, n] }) => s < b.north && n > b.south && [-360, 0, 360].some((lonOffset) => w + lonOffset < b.east && e + lonOffset > b.west))
    .sort((x, y) => sizeMismatch(x) - sizeMismatch(y)).slice(0, MAX_DRAWN_FILES)
    .sort((x, y) => size(y) - size(x) || y.kind.localeCompare(x.kind) || x.name.localeCompare(y.name));
}

export class Base {
  /**
   * The map's element. Its data-state attribute is "drawn" once everything in view has been drawn.
   */
  el = h('div', { class: 'map-base', 'aria-hidden': 'true' });
  /** @type {'' | 'loading' | 'ready' | 'failed' | 'left'} */
  state = '';
  /** Whether part of a file failed to load or could not be read. */
  gaps = false;
  /** @type {MapFile[]} */
  shown = [];
  /** @type {any} */
  #libraries = null;
  /** @type {any} */
  #map = null;
  #styleKey = '';
  #viewKey = '';
  #changed;

  /** @param {() => void} changed is called when state or gaps have changed */
  constructor(changed) {
    this.#changed = changed;
  }

  /** Loads the libraries. Call it again to retry after a failure. */
  async start() {
    this.#destroyMap();
    this.state = 'loading';
    this.#libraries = await renderer().catch(() => null);
    if (this.state !== 'loading') return;
    this.state = this.#libraries ? 'ready' : 'failed';
    this.#changed();
  }

  /**
   * Moves the map to the frame, and shows the files that are in view.
   * @type {(f: Frame | null, files: MapFile[]) => void}
   */
  follow(frame, files) {
    const drawable = frame?.zoom !== undefined && this.state === 'ready';
    this.shown = drawable ? inView(files, frame) : [];
    this.el.classList.toggle('off', !drawable);
    if (!drawable) return;
    const styleKey = JSON.stringify([theme(), currentLanguage(), this.shown.map((m) => [m.name, m.tag])]);
    const viewKey = JSON.stringify([frame.center, frame.zoom, frame.width, frame.height]);
    if (styleKey === this.#styleKey && viewKey === this.#viewKey) return;
    this.el.dataset.state = 'drawing';
    const camera = { center: [frame.center.lon, frame.center.lat], zoom: frame.zoom };
    const style = () => styleOf(this.#libraries.basemaps, this.shown, theme(), currentLanguage());
    if (!this.#map) this.#createMap({ ...camera, style: style() });
    else {
      if (styleKey !== this.#styleKey) {
        this.gaps = false;
        this.#map.setStyle(style());
      }
      const canvas = this.#map.getCanvas();
      if (canvas.clientWidth !== frame.width || canvas.clientHeight !== frame.height) this.#map.resize();
      this.#map.jumpTo(camera);
    }
    this.#styleKey = styleKey;
    this.#viewKey = viewKey;
  }

  /** @param {object} options */
  #createMap(options) {
    const { maplibre, pmtiles } = this.#libraries;
    const protocol = new pmtiles.Protocol(); // a new instance forgets failed requests
    maplibre.addProtocol('pmtiles', async (/** @type {{url: string, type: string}} */ request, /** @type {AbortController} */ abort) => {
      const data = await tile(request.url, async () => (await protocol.tile(request, abort)).data ?? new Uint8Array());
      return { data: data.length || request.type !== 'image' ? data : null };
    });
    try {
      this.#map = new maplibre.Map({
        ...options, container: this.el, interactive: false, attributionControl: false, trackResize: false, fadeDuration: 0, validateStyle: false,
        pixelRatio: Math.min(2, devicePixelRatio), transformConstrain: (/** @type {object} */ center, /** @type {number} */ zoom) => ({ center, zoom }),
      });
    } catch {
      this.state = 'failed';
      queueMicrotask(this.#changed);
      return;
    }
    this.#map.getCanvas().removeAttribute('tabindex');
    this.#map.on('idle', () => { this.el.dataset.state = 'drawn'; });
    this.#map.on('error', () => {
      if (this.gaps) return;
      this.gaps = true;
      queueMicrotask(this.#changed);
    });
  }

  #destroyMap() {
    this.#map?.remove();
    this.#map = null;
    this.#styleKey = '';
    this.gaps = false;
    delete this.el.dataset.state;
  }

  leave() {
    this.#destroyMap();
    this.state = 'left';
  }
}
