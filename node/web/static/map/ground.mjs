// @ts-check
// The map view (Ground): which area is visible, and everything drawn on it. Map files form the base
// layer. All else is SVG on top, and is the same with or without map files. A Frame is the
// projection of the visible area, and a Thing is a person or a shared object on the map.
import { h, replace, svg } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { iconButton } from '../ui/parts.mjs';
import { Base, hasWebGL2 } from './base.mjs';
import { isPlace, middle, RAD, wrap } from './geometry.mjs';
import { gestures } from './gestures.mjs';
import { frame, gridLines, legend, metresText, NEAREST, spacing, WIDEST } from './grid.mjs';
import { drawingsOf, marksOf, MOST_MARKS, thinned, tracksOf, wayLine, waypointRing, wayRoom } from './marks.mjs';
import { EQUATOR, mercator, mercatorLines, POLAR } from './mercator.mjs';
import { look } from './things.mjs';
import { World, WORLD_FROM } from './world.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {import('./mercator.mjs').Frame} Frame
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {import('./files.mjs').MapFile} MapFile
 * @typedef {{own: Thing | null, things: Thing[], tracks: any[], files: MapFile[], sketch: import('./sketch.mjs').Sketch | null, loaded?: boolean, waypoint?: Place}} Scene
 */

const PAN = 0.25; // the fraction of the view that an arrow key pans
const NUDGE = 0.02; // the same with Shift
const MAX_LIVE_THINGS = 60; // with more in view, redrawing at each pointer move is too slow
const SETTLE_MS = 150;
const CLOSEST_FIT = 1; // metres per pixel
const CONTROLS = '.map-tools, .map-where, .map-cut, .map-news, .map-talk';

/**
 * Returns the places that bring a map file into view: its centre and corners. The centre's field
 * `widest` limits how far the view zooms out, because tiles are not drawn below the file's minimum
 * zoom.
 * @param {MapFile} file
 */
export function cornersOf({ bounds: [west, south, east, north], kind, min_zoom: zoom }) {
  const lat = (south + north) / 2;
  return [{ lat, lon: (west + east) / 2, widest: kind === 'layer' ? 0 : (EQUATOR * Math.cos(lat * RAD)) / (kind === 'raster' ? 256 : 520) / 2 ** zoom }, { lat: south, lon: west + 1e-6 }, { lat: north, lon: east - 1e-6 }];
}

/** Returns the id of a thing in a crowd, so that repeated taps go through all. @param {Thing[]} crowd */
function nextAfterChosen(crowd) {
  const ids = crowd.map((m) => m.id).sort();
  return ids.find((id) => id > look.chosen) ?? ids[0];
}

export class Ground {
  /**
   * The projection of the visible area, or null until the view has a size.
   * @type {Frame | null}
   */
  frame = null;
  /** @type {Scene} */
  #scene = { own: null, things: [], tracks: [], files: [], sketch: null };
  /**
   * The places to keep in view until the user moves the map.
   * @type {Place[] | null}
   */
  #placesToFit = null;
  /** The scale at which the view follows the user's position, or 0 if it does not. */
  #followScale = 0;
  /** Whether the view keeps the user and the next waypoint in sight. */
  #fitsLeg = true;
  #size = [0, 0];
  #positionLabel = h('p', { class: 'map-where' });
  #credit = h('p', { class: 'map-credit', dir: 'auto' });
  #truncationNote = h('p', { class: 'map-cut' });
  #under = svg('g');
  #things = svg('g');
  #over = svg('g');
  #holdRing = svg('g');
  #svgRoot = svg('svg', { class: 'map-svg', role: 'img', 'aria-label': t('map.picture', { n: 0 }) }, this.#under, this.#things, this.#over, this.#holdRing);
  /**
   * The frame of the last full draw, if it had more than MAX_LIVE_THINGS things.
   * @type {Frame | null}
   */
  #crowdedFrame = null;
  /** The things of each crowd, by the id of its mark. @type {Map<string, Thing[]>} */
  #crowds = new Map();
  #redrawTimer = 0;
  #resizeObserver;
  #world = new World();

  /** @param {{changed: () => void, tap: (at: Place, mark: string) => void, hold: (at: Place) => void, pull: (handle: string, at: Place) => void, nowhere: () => void}} handlers */
  constructor(handlers) {
    this.base = new Base(handlers.changed);
    this.canvas = h('div', { class: 'map-canvas', id: 'map', tabindex: '0', role: 'application', 'aria-label': t('map.label'), 'aria-describedby': 'map-keys' });
    const zoom = (/** @type {number} */ by) => this.#panAndZoom(this.#middle(), this.#middle(), by);
    const pan = (/** @type {number} */ x, /** @type {number} */ y) => this.#panAndZoom(this.#middle(x, y), this.#middle(), 1);
    const centreOnUser = () => {
      this.#followScale = Math.min(this.frame?.scale ?? 5, 10);
      this.draw();
      if (this.#scene.own?.old !== false) handlers.nowhere();
    };
    gestures(this.canvas, {
      carry: (from, to, by) => this.#panAndZoom(from, to, by, true),
      tap: ([x, y], mark) => {
        if (!this.frame) return;
        const crowd = this.#crowds.get(mark);
        if (!crowd) handlers.tap(this.frame.ground(x, y), mark);
        else if (!this.#zoomTo(crowd)) handlers.tap(this.frame.ground(x, y), nextAfterChosen(crowd));
      },
      holding: (at) => replace(this.#holdRing, at && svg('circle', { class: 'hold-ring', cx: at[0], cy: at[1], r: 44 })),
      hold: ([x, y]) => { if (this.frame) handlers.hold(this.frame.ground(x, y)); },
      pull: (handle, [x, y]) => { if (this.frame) handlers.pull(handle, this.frame.ground(x, y)); },
    });
    this.canvas.addEventListener('keydown', (/** @type {KeyboardEvent} */ e) => {
      const by = e.shiftKey ? NUDGE : PAN;
      const move = {
        '+': () => zoom(0.5), '=': () => zoom(0.5), '-': () => zoom(2), 0: () => this.show(null), Home: centreOnUser, Enter: () => this.frame && handlers.tap(this.frame.center, ''),
        ArrowLeft: () => pan(-by, 0), ArrowRight: () => pan(by, 0), ArrowUp: () => pan(0, -by), ArrowDown: () => pan(0, by),
      }[e.key];
      if (!move || e.ctrlKey || e.metaKey || e.altKey) return;
      e.preventDefault();
      e.stopPropagation();
      move();
    });
    this.el = h('div', { class: 'map-ground' }, this.#world.el, this.base.el, this.canvas, this.#positionLabel, this.#truncationNote, this.#credit, h('p', { class: 'vh', id: 'map-keys' }, t('map.keys')),
      h('div', { class: 'map-tools' }, iconButton('plus', t('map.nearer'), () => zoom(0.5), { id: 'map-nearer' }), iconButton('minus', t('map.wider'), () => zoom(2), { id: 'map-wider' }),
        iconButton('fit', t('map.all'), () => this.show(null), { id: 'map-all' }), iconButton('position', t('map.own'), centreOnUser, { id: 'map-own' })));
    this.#resizeObserver = new ResizeObserver(() => {
      this.#size = [this.canvas.clientWidth, this.canvas.clientHeight];
      this.draw();
    });
    this.#resizeObserver.observe(this.canvas);
  }

  leave() {
    if (this.#placesToFit) this.hold();
    clearTimeout(this.#redrawTimer);
    this.#resizeObserver.disconnect();
    this.base.leave();
  }

  /**
   * Brings places into view. null fits everything on the map.
   * @param {Place[] | null} places
   * @param {boolean} [leg] with null, fits the way to the next waypoint instead
   */
  show(places, leg = false) {
    this.#fitsLeg = leg;
    this.#placesToFit = places;
    this.#followScale = 0;
    look.view = null;
    this.draw();
  }

  /** Fits a crowd into the view. Returns false if it is in view, and as large as it gets. @param {Thing[]} crowd */
  #zoomTo(crowd) {
    const f = /** @type {Frame} */ (this.frame);
    const [x, y] = f.place(crowd[0].lat, crowd[0].lon);
    const inView = x > 0 && y > 0 && x < f.width && y < f.height;
    if (inView && this.#fit(crowd, 1).scale > f.scale * 0.9) return false;
    this.show(crowd);
    return true;
  }

  /** Returns the rectangles of what floats on the map. */
  #controls() {
    return [.../** @type {NodeListOf<HTMLElement>} */ (this.el.querySelectorAll(CONTROLS))].filter((el) => el.offsetWidth).map((el) => ({ x: el.offsetLeft, y: el.offsetTop, w: el.offsetWidth, h: el.offsetHeight }));
  }

  /** Freezes the view, so that new positions do not move it. */
  hold() {
    this.#followScale = 0;
    if (this.frame) look.view = { center: this.frame.center, scale: this.frame.scale };
  }

  #middle(x = 0, y = 0) {
    return [this.#size[0] * (0.5 + x), this.#size[1] * (0.5 + y)];
  }

  /** @type {(center: Place, scale: number, gesture?: boolean) => void} */
  #setView({ lat, lon }, scale, gesture = false) {
    const center = { lat, lon: wrap(lon) };
    if (!isPlace(center)) return;
    this.#followScale = 0;
    look.view = { center, scale: Math.max(NEAREST, scale) };
    if (gesture) this.#slide();
    else this.draw();
  }

  /** @type {(from: number[], to: number[], by: number, gesture?: boolean) => void} */
  #panAndZoom(from, to, by, gesture = false) {
    const f = this.frame;
    if (!f) return;
    const k = Math.min(this.#maxScale(f.center.lat), Math.max(NEAREST, f.scale * by)) / f.scale;
    const center = f.ground(from[0] + (f.width / 2 - to[0]) * k, from[1] + (f.height / 2 - to[1]) * k);
    if (f.scale > WIDEST) center.lat = Math.max(1 - POLAR, Math.min(POLAR - 1, center.lat));
    // Adjust the scale to the new latitude, so that the tiles' zoom level stays the same.
    const stretch = f.zoom === undefined ? 1 : Math.cos(center.lat * RAD) / Math.cos(f.center.lat * RAD);
    this.#setView(center, f.scale * k * stretch, gesture);
  }

  /** The scale at which the world fills the view. @param {number} lat */
  #maxScale(lat) {
    return Math.max(WIDEST, (EQUATOR * Math.cos(lat * RAD)) / Math.max(...this.#size));
  }

  /** @type {(center: Place, scale: number) => Frame} */
  #frameAt(center, wanted) {
    const scale = Math.min(wanted, Math.abs(center.lat) < POLAR ? this.#maxScale(center.lat) : WIDEST);
    const tiles = this.#scene.files.length > 0 && this.base.state !== '' && this.base.state !== 'failed';
    return ((tiles || scale >= WORLD_FROM) && Math.abs(center.lat) < POLAR ? mercator : frame)(center, scale, this.#size[0], this.#size[1]);
  }

  /**
   * Returns the frame that fits the first of these that exists: the requested places, the way
   * to the next waypoint, the recent things, all things, a map file, the world.
   */
  #fitted() {
    const { own, things, files, waypoint } = this.#scene;
    const all = [...(own ? [own] : []), ...things];
    const fresh = all.filter((m) => !m.old && (!m.object?.layer || m.object.report));
    /** @type {(Place & {widest?: number})[]} */
    const places = this.#placesToFit ?? (this.#fitsLeg && waypoint && own ? [own, waypoint] : null) ?? (all.length ? (fresh.length ? fresh : all).slice(0, 1000).flatMap((m) => thinned(m.outline ?? [m], 12)) : files.slice(0, 1).flatMap(cornersOf));
    if (!places.length) return this.#frameAt({ lat: 25, lon: 10 }, Infinity);
    const near = this.#fit(places, 1);
    // fit again in the projection used at that scale
    return near.scale < WORLD_FROM ? near : this.#fit(places, WORLD_FROM);
  }

  /** @type {(places: (Place & {widest?: number})[], trial: number) => Frame} */
  #fit(places, trialScale) {
    const f = this.#frameAt(middle(places), trialScale);
    const at = places.map((p) => f.place(p.lat, p.lon));
    const [[x0, x1], [y0, y1]] = [0, 1].map((axis) => [Math.min(...at.map((p) => p[axis])), Math.max(...at.map((p) => p[axis]))]);
    // room for labels and buttons, in pixels
    const [marginX, marginY] = places[0].widest ? [0, 0] : [Math.min(190, f.width * 0.43), 150];
    const center = f.ground((x0 + x1) / 2, (y0 + y1) / 2);
    const stretch = f.zoom === undefined ? 1 : Math.cos(center.lat * RAD) / Math.cos(f.center.lat * RAD);
    const scale = trialScale * stretch * Math.max((x1 - x0) / Math.max(60, f.width - marginX), (y1 - y0) / Math.max(60, f.height - marginY));
    return this.#frameAt(center, Math.min(places[0].widest || Infinity, Math.max(scale, places.length > 1 ? CLOSEST_FIT : 3)));
  }

  /** @param {Scene} scene */
  draw(scene = this.#scene) {
    this.#scene = scene;
    if (this.#followScale && scene.own) look.view = { center: { lat: scene.own.lat, lon: scene.own.lon }, scale: this.#followScale };
    if (scene.files.length && this.base.state === '' && hasWebGL2()) this.base.start();
    clearTimeout(this.#redrawTimer);
    if (this.#size[0] < 50 || this.#size[1] < 50) return;
    const f = this.#drawGround();
    this.#things.removeAttribute('transform');
    this.#crowdedFrame = null;
    const { own, things, tracks, sketch } = scene;
    const chosen = things.find((m) => m.id === look.chosen);
    const shown = [...new Set([...(chosen ? [chosen] : []), ...(own ? [own] : []), ...things])].filter((m) => !m.object || m.object.id !== sketch?.object?.id);
    const target = scene.waypoint ?? chosen;
    const measured = target && own && !sketch;
    const drawings = drawingsOf(f, shown, look.chosen);
    const marks = marksOf(f, shown, look.chosen, measured && !scene.waypoint ? wayRoom(f, own, target) : [], things.some((m) => m.alarm) ? this.#controls() : []);
    this.#crowds = marks.crowds;
    replace(this.#things, drawings.drawn, tracksOf(f, tracks), measured && wayLine(f, own, target), scene.waypoint && waypointRing(f, scene.waypoint), marks.drawn, sketch?.picture(f));
    replace(this.#truncationNote, Math.max(drawings.of, marks.of) > MOST_MARKS && t('map.cut'));
    this.#svgRoot.setAttribute('aria-label', t('map.picture', { n: things.length }));
    if (drawings.of + marks.things + tracks.length > MAX_LIVE_THINGS) this.#crowdedFrame = f;
  }

  /**
   * Updates the view during a gesture. On a crowded map, the things already drawn are only shifted
   * and scaled, and are redrawn once the gesture pauses.
   */
  #slide() {
    const drawnFrame = this.#crowdedFrame;
    const f = drawnFrame && this.#drawGround();
    if (!drawnFrame || !f) {
      this.draw();
      return;
    }
    const corner = drawnFrame.ground(drawnFrame.width / 2 + 100, drawnFrame.height / 2);
    const [[x, y], [x1]] = [f.place(drawnFrame.center.lat, drawnFrame.center.lon), f.place(corner.lat, corner.lon)];
    this.#things.setAttribute('transform', `translate(${x} ${y}) scale(${(x1 - x) / 100}) translate(${-drawnFrame.width / 2} ${-drawnFrame.height / 2})`);
    clearTimeout(this.#redrawTimer);
    this.#redrawTimer = setTimeout(() => this.draw(), SETTLE_MS);
  }

  /** Draws map files, grid and legend, and returns their frame. */
  #drawGround() {
    const [width, height] = this.#size;
    const f = look.view ? this.#frameAt(look.view.center, look.view.scale) : this.#fitted();
    this.frame = f;
    // Wait for the scene, or the world map would flash before the first positions arrive.
    if (this.#scene.loaded) this.#world.follow(f);
    this.base.follow(f, this.#scene.files);
    for (const [name, value] of Object.entries({ width, height })) if (this.#svgRoot.getAttribute(name) !== String(value)) this.#svgRoot.setAttribute(name, value);
    if (!this.#svgRoot.isConnected) this.canvas.append(this.#svgRoot);
    replace(this.#credit, [...new Set(this.base.shown.map((m) => text.label(m.attribution, 200)).filter(Boolean))].join(' · '));
    replace(this.#positionLabel, f.scale <= WIDEST && [h('span', { class: 'map-square' }, toMGRS(f.center.lat, f.center.lon, f.scale < 3 ? 5 : f.scale < 30 ? 4 : 3)), ' ', h('span', t('map.grid', { size: metresText(spacing(f.scale)) }))]);
    const cross = svg('path', { class: 'map-cross', d: `M${width / 2} ${height / 2}m-14 0h9m10 0h9m-14-14v9m0 10v9` });
    replace(this.#under, f.zoom === undefined ? gridLines(f) : look.grid && f.scale <= WIDEST && mercatorLines(f), !this.#scene.sketch && cross);
    replace(this.#over, this.#scene.sketch && cross, legend(f));
    return f;
  }
}
