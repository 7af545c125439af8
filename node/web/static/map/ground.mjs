// @ts-check
// The picture: which ground is in view, and all that is drawn on it. Map files lie
// below, and everything else is SVG above them, the same with and without them.
import { h, replace, svg } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { iconButton } from '../ui/parts.mjs';
import { Base, hasWebGL2 } from './base.mjs';
import { isPlace, middle, RAD, wrap } from './geometry.mjs';
import { gestures } from './gestures.mjs';
import { frame, gridLines, legend, metresText, NEAREST, spacing, WIDEST } from './grid.mjs';
import { drawingsOf, marksOf, MOST_MARKS, thinned, tracksOf, wayLine, wayRoom } from './marks.mjs';
import { EQUATOR, mercator, mercatorLines, POLAR } from './mercator.mjs';
import { look } from './things.mjs';
import { World, WORLD_FROM } from './world.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {import('./mercator.mjs').Frame} Frame
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {import('./files.mjs').MapFile} MapFile
 * @typedef {{own: Thing | null, things: Thing[], tracks: any[], files: MapFile[], sketch: import('./sketch.mjs').Sketch | null, loaded?: boolean}} Scene
 */

const PAN = 0.25; // of the view, for a key
const NUDGE = 0.02; // with Shift
const CROWD = 60; // things in view; more are too many to draw with each step of a finger
const SETTLE_MS = 150;

/** What to bring into view for a file. Tiles are not drawn from farther than their first level. @param {MapFile} file */
export function cornersOf({ bounds: [west, south, east, north], kind, min_zoom: zoom }) {
  const lat = (south + north) / 2;
  return [{ lat, lon: (west + east) / 2, widest: kind === 'layer' ? 0 : (EQUATOR * Math.cos(lat * RAD)) / (kind === 'raster' ? 256 : 520) / 2 ** zoom }, { lat: south, lon: west + 1e-6 }, { lat: north, lon: east - 1e-6 }];
}

export class Ground {
  /** null until it has a size. @type {Frame | null} */
  frame = null;
  /** @type {Scene} */
  #scene = { own: null, things: [], tracks: [], files: [], sketch: null };
  /** What is kept in view until the user moves it. @type {Place[] | null} */
  #wanted = null;
  /** The scale at which the view follows the user, until they move it; else 0. */
  #following = 0;
  #size = [0, 0];
  #where = h('p', { class: 'map-where' });
  #credit = h('p', { class: 'map-credit', dir: 'auto' });
  #cut = h('p', { class: 'map-cut' });
  #under = svg('g');
  #things = svg('g');
  #over = svg('g');
  #sheet = svg('svg', { class: 'map-svg', role: 'img', 'aria-label': t('map.picture', { n: 0 }) }, this.#under, this.#things, this.#over);
  /** The frame that the things were drawn in, if they are a crowd. @type {Frame | null} */
  #crowd = null;
  #settle = 0;
  #watcher;
  #world = new World();

  /** @param {{changed: () => void, tap: (at: Place, mark: string) => void, pull: (handle: string, at: Place) => void, nowhere: () => void}} on */
  constructor(on) {
    this.base = new Base(on.changed);
    this.canvas = h('div', { class: 'map-canvas', id: 'map', tabindex: '0', role: 'application', 'aria-label': t('map.label'), 'aria-describedby': 'map-keys' });
    const zoom = (/** @type {number} */ by) => this.#carry(this.#middle(), this.#middle(), by);
    const pan = (/** @type {number} */ x, /** @type {number} */ y) => this.#carry(this.#middle(x, y), this.#middle(), 1);
    const own = () => {
      this.#following = Math.min(this.frame?.scale ?? 5, 10);
      this.draw();
      if (this.#scene.own?.old !== false) on.nowhere();
    };
    gestures(this.canvas, {
      carry: (from, to, by) => this.#carry(from, to, by, true),
      tap: ([x, y], mark) => { if (this.frame) on.tap(this.frame.ground(x, y), mark); },
      pull: (handle, [x, y]) => { if (this.frame) on.pull(handle, this.frame.ground(x, y)); },
    });
    this.canvas.addEventListener('keydown', (/** @type {KeyboardEvent} */ e) => {
      const by = e.shiftKey ? NUDGE : PAN;
      const move = {
        '+': () => zoom(0.5), '=': () => zoom(0.5), '-': () => zoom(2), 0: () => this.show(null), Home: own, Enter: () => this.frame && on.tap(this.frame.center, ''),
        ArrowLeft: () => pan(-by, 0), ArrowRight: () => pan(by, 0), ArrowUp: () => pan(0, -by), ArrowDown: () => pan(0, by),
      }[e.key];
      if (!move || e.ctrlKey || e.metaKey || e.altKey) return;
      e.preventDefault();
      e.stopPropagation();
      move();
    });
    this.el = h('div', { class: 'map-ground' }, this.#world.el, this.base.el, this.canvas, this.#where, this.#cut, this.#credit, h('p', { class: 'vh', id: 'map-keys' }, t('map.keys')),
      h('div', { class: 'map-tools' }, iconButton('plus', t('map.nearer'), () => zoom(0.5), { id: 'map-nearer' }), iconButton('minus', t('map.wider'), () => zoom(2), { id: 'map-wider' }),
        iconButton('fit', t('map.all'), () => this.show(null), { id: 'map-all' }), iconButton('position', t('map.own'), own, { id: 'map-own' })));
    this.#watcher = new ResizeObserver(() => {
      this.#size = [this.canvas.clientWidth, this.canvas.clientHeight];
      this.draw();
    });
    this.#watcher.observe(this.canvas);
  }

  leave() {
    if (this.#wanted) this.hold();
    clearTimeout(this.#settle);
    this.#watcher.disconnect();
    this.base.leave();
  }

  /** Brings places into view; null stands for everybody. @param {Place[] | null} places */
  show(places) {
    [this.#wanted, this.#following, look.view] = [places, 0, null];
    this.draw();
  }

  /** Keeps the view as it is, whatever arrives. */
  hold() {
    this.#following = 0;
    if (this.frame) look.view = { center: this.frame.center, scale: this.frame.scale };
  }

  #middle(x = 0, y = 0) {
    return [this.#size[0] * (0.5 + x), this.#size[1] * (0.5 + y)];
  }

  /** @type {(center: Place, scale: number, gesture?: boolean) => void} */
  #look({ lat, lon }, scale, gesture = false) {
    const center = { lat, lon: wrap(lon) };
    if (!isPlace(center)) return;
    this.#following = 0;
    look.view = { center, scale: Math.max(NEAREST, scale) };
    if (gesture) this.#slide();
    else this.draw();
  }

  /** @type {(from: number[], to: number[], by: number, gesture?: boolean) => void} */
  #carry(from, to, by, gesture = false) {
    const f = this.frame;
    if (!f) return;
    const k = Math.min(this.#widest(f.center.lat), Math.max(NEAREST, f.scale * by)) / f.scale;
    const center = f.ground(from[0] + (f.width / 2 - to[0]) * k, from[1] + (f.height / 2 - to[1]) * k);
    if (f.scale > WIDEST) center.lat = Math.max(1 - POLAR, Math.min(POLAR - 1, center.lat));
    const stretch = f.zoom === undefined ? 1 : Math.cos(center.lat * RAD) / Math.cos(f.center.lat * RAD); // tiles keep their size on the way north
    this.#look(center, f.scale * k * stretch, gesture);
  }

  /** The scale at which the world fills the view. @param {number} lat */
  #widest(lat) {
    return Math.max(WIDEST, (EQUATOR * Math.cos(lat * RAD)) / Math.max(...this.#size));
  }

  /** @type {(center: Place, scale: number) => Frame} */
  #frameAt(center, wanted) {
    const scale = Math.min(wanted, Math.abs(center.lat) < POLAR ? this.#widest(center.lat) : WIDEST);
    const tiles = this.#scene.files.length > 0 && this.base.state !== '' && this.base.state !== 'failed';
    return ((tiles || scale >= WORLD_FROM) && Math.abs(center.lat) < POLAR ? mercator : frame)(center, scale, this.#size[0], this.#size[1]);
  }

  /** The view of what was asked for, else of all that is fresh, else of a map file, else of the world. */
  #fitted() {
    const { own, things, files } = this.#scene;
    const all = [...(own ? [own] : []), ...things];
    const fresh = all.filter((m) => !m.old && !m.object?.layer);
    /** @type {(Place & {widest?: number})[]} */
    const places = this.#wanted ?? (all.length ? (fresh.length ? fresh : all).slice(0, 1000).flatMap((m) => thinned(m.outline ?? [m], 12)) : files.slice(0, 1).flatMap(cornersOf));
    if (!places.length) return this.#frameAt({ lat: 25, lon: 10 }, Infinity);
    const near = this.#fit(places, 1);
    return near.scale < WORLD_FROM ? near : this.#fit(places, WORLD_FROM); // in the projection that it is shown in
  }

  /** @type {(places: (Place & {widest?: number})[], trial: number) => Frame} */
  #fit(places, trial) {
    const f = this.#frameAt(middle(places), trial);
    const at = places.map((p) => f.place(p.lat, p.lon));
    const [[x0, x1], [y0, y1]] = [0, 1].map((axis) => [Math.min(...at.map((p) => p[axis])), Math.max(...at.map((p) => p[axis]))]);
    const [across, down] = places[0].widest ? [0, 0] : [190, 150]; // room for names and keys
    const center = f.ground((x0 + x1) / 2, (y0 + y1) / 2);
    const stretch = f.zoom === undefined ? 1 : Math.cos(center.lat * RAD) / Math.cos(f.center.lat * RAD);
    const scale = trial * stretch * Math.max((x1 - x0) / Math.max(60, f.width - across), (y1 - y0) / Math.max(60, f.height - down));
    return this.#frameAt(center, Math.min(places[0].widest || Infinity, Math.max(scale, places.length > 1 ? 1 : 3)));
  }

  /** @param {Scene} scene */
  draw(scene = this.#scene) {
    this.#scene = scene;
    if (this.#following && scene.own) look.view = { center: { lat: scene.own.lat, lon: scene.own.lon }, scale: this.#following };
    if (scene.files.length && this.base.state === '' && hasWebGL2()) this.base.start();
    clearTimeout(this.#settle);
    if (this.#size[0] < 50 || this.#size[1] < 50) return;
    const f = this.#drawGround();
    this.#things.removeAttribute('transform');
    this.#crowd = null;
    const { own, things, tracks, sketch } = scene;
    const chosen = things.find((m) => m.id === look.chosen);
    const shown = [...new Set([...(chosen ? [chosen] : []), ...(own ? [own] : []), ...things])].filter((m) => !m.object || m.object.id !== sketch?.object?.id);
    const measured = chosen && own && !sketch;
    const [drawings, marks] = [drawingsOf(f, shown, look.chosen), marksOf(f, shown, look.chosen, measured ? wayRoom(f, own, chosen) : [])];
    replace(this.#things, drawings.drawn, tracksOf(f, tracks), measured && wayLine(f, own, chosen), marks.drawn, sketch?.picture(f));
    replace(this.#cut, Math.max(drawings.of, marks.of) > MOST_MARKS && t('map.cut'));
    this.#sheet.setAttribute('aria-label', t('map.picture', { n: things.length }));
    if (drawings.of + marks.of + tracks.length > CROWD) this.#crowd = f;
  }

  /** Under a finger a crowd slides as it is, and is drawn anew when the finger rests. */
  #slide() {
    const was = this.#crowd;
    const f = was && this.#drawGround();
    if (!was || !f) {
      this.draw();
      return;
    }
    const corner = was.ground(was.width / 2 + 100, was.height / 2);
    const [[x, y], [x1]] = [f.place(was.center.lat, was.center.lon), f.place(corner.lat, corner.lon)];
    this.#things.setAttribute('transform', `translate(${x} ${y}) scale(${(x1 - x) / 100}) translate(${-was.width / 2} ${-was.height / 2})`);
    clearTimeout(this.#settle);
    this.#settle = setTimeout(() => this.draw(), SETTLE_MS);
  }

  /** Draws map files, grid and legend, and returns their frame. */
  #drawGround() {
    const [width, height] = this.#size;
    const f = this.frame = look.view ? this.#frameAt(look.view.center, look.view.scale) : this.#fitted();
    if (this.#scene.loaded) this.#world.follow(f); // else it would flash before the first positions
    this.base.follow(f, this.#scene.files);
    for (const [name, value] of Object.entries({ width, height })) if (this.#sheet.getAttribute(name) !== String(value)) this.#sheet.setAttribute(name, value);
    if (!this.#sheet.isConnected) this.canvas.append(this.#sheet);
    replace(this.#credit, [...new Set(this.base.shown.map((m) => text.label(m.attribution, 200)).filter(Boolean))].join(' · '));
    replace(this.#where, f.scale <= WIDEST && [h('span', { class: 'map-square' }, toMGRS(f.center.lat, f.center.lon, f.scale < 3 ? 5 : f.scale < 30 ? 4 : 3)), ' ', h('span', t('map.grid', { size: metresText(spacing(f.scale)) }))]);
    const cross = svg('path', { class: 'map-cross', d: `M${width / 2} ${height / 2}m-14 0h9m10 0h9m-14-14v9m0 10v9` });
    replace(this.#under, f.zoom === undefined ? gridLines(f) : look.grid && f.scale <= WIDEST && mercatorLines(f), !this.#scene.sketch && cross);
    replace(this.#over, this.#scene.sketch && cross, legend(f));
    return f;
  }
}
