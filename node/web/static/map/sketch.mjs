// @ts-check
// A Sketch is a shape that the user is drawing, moving or measuring: its points, their drag handles
// on the map, and its toolbar.
import { h, svg } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { toMGRS } from '../lib/position.mjs';
import { ahead, area, areaText, length, middle, ring, shifted, way, wayText } from './geometry.mjs';
import { metresText } from './grid.mjs';
import { key, mapIcon } from './keys.mjs';
import { drawing, signOf, wayLine } from './marks.mjs';
import { isSpot, pointsOf } from './things.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {import('./mercator.mjs').Frame} Frame
 */

export const MOST_POINTS = 1000; // the node's limit

/**
 * Returns the minimum number of points for a kind.
 * @param {string} kind
 */
export const fewest = (kind) => (isSpot(kind) ? 1 : kind === 'area' ? 3 : 2);

/**
 * Describes a shape's size in words.
 * @type {(kind: string, points: Place[], radius: number) => string}
 */
export function sizeText(kind, points, radius) {
  if (isSpot(kind)) return '';
  if (kind === 'circle') return t('map.radius_is', { length: metresText(radius) });
  if (kind === 'area') return t('map.area_is', { area: areaText(area(points)), length: metresText(length([...points, points[0]])) });
  return points.length === 2 ? wayText(points[0], points[1]) : t('map.length_is', { length: metresText(length(points)) });
}

export class Sketch {
  /**
   * For a circle: its centre, and a point on its rim.
   * @type {Place[]}
   */
  points = [];
  /** The values typed into the object's form when that was last closed. */
  typed = {};
  /** @type {Place[][]} */
  #undoStack = [];
  #draggedHandle = '';

  /**
   * @param {string} kind an object kind, or "measure"
   * @param {any} object the object that is being moved; null for a new one
   */
  constructor(kind, object = null) {
    this.kind = kind;
    this.object = object;
    if (object) this.points = pointsOf(object);
    if (object && kind === 'circle') this.points = [this.points[0], ahead(this.points[0], 90, Number(object.radius_m) || 0)];
  }

  get radius() {
    return this.kind === 'circle' && this.points.length > 1 ? way(this.points[0], this.points[1]).metres : 0;
  }

  /** Whether the shape has enough points. */
  get whole() {
    return this.points.length >= fewest(this.kind);
  }

  /** The object's geometry fields. */
  get shape() {
    return { kind: this.kind, points: (this.kind === 'circle' ? this.points.slice(0, 1) : this.points).map((p) => [p.lat, p.lon]), radius_m: Math.round(this.radius) };
  }

  get #middle() {
    return this.kind === 'circle' ? this.points[0] : middle(this.points);
  }

  /**
   * Handles a tap or the crosshair button: adds a point to a new shape, or moves an existing object
   * there.
   * @param {Place} p
   */
  put(p) {
    if (!this.object && this.points.length >= MOST_POINTS) return;
    this.#undoStack.push(this.points);
    this.#draggedHandle = '';
    if (isSpot(this.kind)) this.points = [p];
    else if (this.object) this.points = shifted(this.points, this.#middle, p);
    else this.points = [...(this.kind === 'circle' ? this.points.slice(0, 1) : this.points), p];
  }

  /**
   * Drags a handle to the place `p`. A handle is a point's index, or 'all' for the whole shape.
   * @type {(handle: string, p: Place) => void}
   */
  pull(handle, p) {
    if (handle !== this.#draggedHandle) this.#undoStack.push(this.points);
    this.#draggedHandle = handle;
    const all = handle === 'all' || (this.kind === 'circle' && handle === '0');
    this.points = all ? shifted(this.points, this.#middle, p) : this.points.map((q, i) => (String(i) === handle ? p : q));
  }

  undo() {
    this.points = this.#undoStack.pop() ?? this.points;
    this.#draggedHandle = '';
  }

  /**
   * Draws the shape and its handles.
   * @param {Frame} f
   */
  picture(f) {
    const { kind, points } = this;
    const handle = (/** @type {Place} */ p, /** @type {string} */ name, /** @type {any} */ knob) => svg('g', { class: 'handle', 'data-handle': name, transform: `translate(${f.place(p.lat, p.lon).join(' ')})` },
      svg('circle', { class: 'mark-target', r: 28 }), knob);
    const outline = kind === 'circle' && this.whole ? ring(points[0], this.radius) : points;
    return svg('g', { class: 'sketch' },
      kind === 'measure' ? points.slice(1).map((p, i) => wayLine(f, points[i], p)) : drawing(f, { id: '', kind, old: false, outline, object: this.object }, 'none'),
      this.object && !isSpot(kind) && kind !== 'circle' ? handle(this.#middle, 'all', [svg('circle', { class: 'handle-knob', r: 14 }), svg('path', { class: 'handle-sign', d: 'M0-8V8M-8 0H8' })]) : null,
      points.map((p, i) => handle(p, String(i), isSpot(kind) ? [svg('circle', { class: 'mark-ring', r: 26 }), signOf({ kind, type: this.object?.type, object: this.object })] : svg('circle', { class: 'handle-knob', r: 7 }))));
  }

  /** The hint to show: what to do next, or the shape's size. */
  get words() {
    const { kind, points } = this;
    if (!this.whole) return t(kind === 'circle' && points.length ? 'map.hint_rim' : isSpot(kind) || kind === 'circle' ? 'map.hint_place' : 'map.hint_points');
    if (points.length >= MOST_POINTS && !this.object) return t('map.most_points', { n: MOST_POINTS });
    return sizeText(kind, points, this.radius) || toMGRS(points[0].lat, points[0].lon);
  }

  /**
   * Builds the toolbar.
   * @param {{cancel: () => void, undo: () => void, here: () => void, done: () => void}} handlers
   */
  keys(handlers) {
    const iconOnlyButton = (/** @type {string} */ name, /** @type {string} */ words, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'button', id: `sketch-${name}`, 'aria-label': words, title: words, onclick }, mapIcon(name));
    return h('div', { class: 'sketch-keys' }, this.kind === 'measure' ? null : iconOnlyButton('close', t('map.cancel'), handlers.cancel), iconOnlyButton('undo', t('map.undo'), handlers.undo),
      key('cross', t('map.here'), handlers.here, { id: 'sketch-here', title: t('map.here_help') }),
      key('done', t('map.done'), this.kind === 'measure' ? handlers.cancel : handlers.done, { id: 'sketch-done', class: 'button primary' }));
  }
}
