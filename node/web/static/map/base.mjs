// @ts-check
// What lies under the grid: map files, drawn by MapLibre. It takes no input and
// knows nobody's position; it follows the frame that it is given.
import { h } from '../lib/dom.mjs';
import { currentLanguage } from '../lib/i18n.mjs';
import { renderer } from './libraries.mjs';
import { styleOf } from './looks.mjs';
import { boxOf } from './mercator.mjs';

/**
 * @typedef {import('./files.mjs').MapFile} MapFile
 * @typedef {import('./mercator.mjs').Frame} Frame
 */

const MOST_FILES = 4; // drawn at once: each has some seventy layers

/** @type {boolean | undefined} */
let capable;

export function hasWebGL2() {
  if (capable === undefined) {
    const gl = h('canvas').getContext('webgl2');
    gl?.getExtension('WEBGL_lose_context')?.loseContext();
    capable = Boolean(gl);
  }
  return capable;
}

export const theme = () => ['day', 'red'].find((name) => name === document.documentElement.dataset.theme) ?? 'night';

/** The files in view, the largest lowest; of too many, those nearest in size to the view. @type {(files: MapFile[], f: Frame) => MapFile[]} */
function inView(files, f) {
  const b = boxOf(f);
  const size = (/** @type {MapFile} */ { bounds: [w, s, e, n] }) => (e - w) * (n - s);
  const misfit = (/** @type {MapFile} */ m) => Math.abs(Math.log(size(m) / ((b.east - b.west) * (b.north - b.south))));
  return files.filter(({ bounds: [w, s, e, n] }) => s < b.north && n > b.south && [-360, 0, 360].some((turn) => w + turn < b.east && e + turn > b.west))
    .sort((x, y) => misfit(x) - misfit(y)).slice(0, MOST_FILES)
    .sort((x, y) => size(y) - size(x) || y.kind.localeCompare(x.kind) || x.name.localeCompare(y.name));
}

export class Base {
  /** data-state is "drawn" when all that is in view has been drawn. */
  el = h('div', { class: 'map-base', 'aria-hidden': 'true' });
  /** @type {'' | 'loading' | 'ready' | 'failed' | 'left'} */
  state = '';
  /** Whether a part of a file did not come, or could not be read. */
  gaps = false;
  /** @type {MapFile[]} */
  shown = [];
  /** @type {any} */
  #libraries = null;
  /** @type {any} */
  #map = null;
  #look = '';
  #view = '';
  #changed;

  /** @param {() => void} changed is called when state or gaps have changed */
  constructor(changed) {
    this.#changed = changed;
  }

  /** Fetches the libraries, or draws anew what has failed. */
  async start() {
    this.#drop();
    this.state = 'loading';
    this.#libraries = await renderer().catch(() => null);
    if (this.state !== 'loading') return;
    this.state = this.#libraries ? 'ready' : 'failed';
    this.#changed();
  }

  /** @type {(f: Frame | null, files: MapFile[]) => void} */
  follow(f, files) {
    const drawable = f?.zoom !== undefined && this.state === 'ready';
    this.shown = drawable ? inView(files, f) : [];
    this.el.classList.toggle('off', !drawable);
    if (!drawable) return;
    const look = JSON.stringify([theme(), currentLanguage(), this.shown.map((m) => [m.name, m.tag])]);
    const view = JSON.stringify([f.center, f.zoom, f.width, f.height]);
    if (look === this.#look && view === this.#view) return;
    this.el.dataset.state = 'drawing';
    const camera = { center: [f.center.lon, f.center.lat], zoom: f.zoom };
    const style = () => styleOf(this.#libraries.basemaps, this.shown, theme(), currentLanguage());
    if (!this.#map) this.#make({ ...camera, style: style() });
    else {
      if (look !== this.#look) {
        this.gaps = false;
        this.#map.setStyle(style());
      }
      const canvas = this.#map.getCanvas();
      if (canvas.clientWidth !== f.width || canvas.clientHeight !== f.height) this.#map.resize();
      this.#map.jumpTo(camera);
    }
    [this.#look, this.#view] = [look, view];
  }

  /** @param {object} options */
  #make(options) {
    const { maplibre, pmtiles } = this.#libraries;
    maplibre.addProtocol('pmtiles', new pmtiles.Protocol().tile); // a new one, which remembers no failed request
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

  #drop() {
    this.#map?.remove();
    [this.#map, this.#look, this.gaps] = [null, '', false];
    delete this.el.dataset.state;
  }

  leave() {
    this.#drop();
    this.state = 'left';
  }
}
