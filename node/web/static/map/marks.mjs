// @ts-check
// People, objects and tracks as SVG. Shapes tell what a thing is, so that colour
// tells nothing alone.
import { svg } from '../lib/dom.mjs';
import { now, span } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { ahead, RAD, way, wayText } from './geometry.mjs';
import { pathOf } from './mercator.mjs';
import { symbolOf } from './symbols.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {import('./mercator.mjs').Frame} Frame
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {{drawn: any[], of: number}} Part elements, and how many things there are for them
 * @typedef {{x: number, y: number, w: number, h: number}} Room
 */

export const MOST_MARKS = 300; // drawn, and as many drawings; the list has all
const MOST_POINTS = 12000; // of all drawings in one picture
const MOST_ARROWS = 30;
const LABEL_H = 16;
const KEYS = { w: 72, h: 260 }; // what the keys cover, top right

const wide = (/** @type {string} */ words) => 8 + [...words].length * 7.6;
/** @type {(a: Room, b: Room) => boolean} */
const apart = (a, b) => a.x + a.w < b.x || b.x + b.w < a.x || a.y + a.h < b.y || b.y + b.h < a.y;

/** A colour that a peer has named, if it is one. @param {unknown} v */
export const colourOf = (v) => (typeof v === 'string' && /^#[0-9a-f]{6}([0-9a-f]{2})?$/i.test(v) ? v : null);

/** @type {(m: Thing, chosen: string) => string} */
const classOf = (m, chosen) => `${m.object ? 'object-mark' : 'place-mark'} is-${m.kind}${m.kind === 'own' ? ' own' : ''}${m.old ? ' old' : ''}${m.id === chosen ? ' chosen' : ''}`;

/** A thing's sign around 0, 0. Own: a disc in a ring. Live: a disc. Once: a diamond. @param {Pick<Thing, 'kind' | 'type' | 'object'>} m */
export function signOf(m) {
  if (m.kind === 'emergency') return [svg('path', { class: 'mark-alarm', d: 'M0-17L17 13H-17z' }), svg('path', { class: 'mark-alarm-sign', d: 'M0-6V3M0 8v.1' })];
  const symbol = symbolOf(m.type ?? '');
  if (symbol) return symbol;
  if (m.kind === 'own') return [svg('circle', { class: 'mark-body', r: 9 }), svg('circle', { class: 'mark-core', r: 3.5 })];
  if (m.kind === 'live') return svg('circle', { class: 'mark-body', r: 8 });
  if (m.kind === 'once') return svg('path', { class: 'mark-body', d: 'M0-10l10 10-10 10-10-10z' });
  return [svg('rect', { class: 'mark-spot', x: -8, y: -8, width: 16, height: 16, rx: 4, fill: colourOf(m.object?.colour)?.slice(0, 7) ?? 'currentColor' }), svg('circle', { class: 'mark-dot', r: 2 })];
}

/** A name, and a person's age from a minute on. @param {Thing} m */
function labelOf(m) {
  const seconds = (now() - Date.parse(m.time)) / 1000;
  return text.label(m.name, 20) + ((m.message || m.kind === 'own' || m.kind === 'emergency') && seconds >= 60 ? `\u200e · ${span(seconds).replace(/[\u2068\u2069]/g, '')}` : '');
}

/** The name beside a mark, where there is room. @type {(f: Frame, m: Thing, x: number, y: number, gap: number, taken: Room[], must: boolean) => any} */
function named(f, m, x, y, gap, taken, must) {
  if (m.object?.layer && !m.object.label) return null;
  const words = labelOf(m);
  const w = wide(words);
  const sides = [
    { x: x + gap, y: y - 8, anchor: 'start', tx: gap + 1 }, { x: x - gap - w, y: y - 8, anchor: 'end', tx: -gap - 1 },
    { x: x - w / 2, y: y + gap, anchor: 'middle', tx: 0 }, { x: x - w / 2, y: y - gap - LABEL_H, anchor: 'middle', tx: 0 },
  ].map((s) => ({ ...s, w, h: LABEL_H }));
  if (m.outline) sides.reverse();
  const inside = sides.filter((s) => s.x > 2 && s.x + w < f.width - 2 && s.y > 0 && s.y + s.h < f.height);
  const at = inside.find((s) => taken.every((o) => apart(s, o))) ?? (must ? inside[0] : null);
  if (!at) return null; // the list has the name
  taken.push(at);
  return svg('text', { class: 'mark-name', x: at.tx, y: at.y - y + 13, 'text-anchor': at.anchor }, words);
}

/** Degrees clockwise from up, of the way between two pixels. @type {(a: number[], b: number[]) => string} */
const turn = (a, b) => (Math.atan2(b[0] - a[0], a[1] - b[1]) / RAD).toFixed(1);

/** @type {(f: Frame, m: Thing, at: number[], chosen: string, taken: Room[]) => any} */
function figure(f, m, [x, y], chosen, taken) {
  const r = (m.accuracy ?? 0) / f.scale;
  const sign = m.outline ? null : signOf(m);
  const size = m.outline ? 2 : m.kind === 'emergency' ? 28 : m.type?.startsWith('a-') ? 21 : 12;
  const next = m.course === undefined ? null : ahead(m, m.course, f.scale * 20);
  return svg('g', { class: classOf(m, chosen), 'data-mark': m.id, transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` },
    r > 14 && r < f.width * 2 ? svg('circle', { class: 'accuracy-ring', r }) : null,
    svg('circle', { class: 'mark-target', r: m.outline ? 14 : 28 }),
    m.kind === 'emergency' && !m.old ? svg('circle', { class: 'mark-call', r: 30 }) : null,
    m.id === chosen && sign ? svg('circle', { class: 'mark-ring', r: size + 6 }) : null,
    next ? svg('path', { class: 'mark-course', transform: `rotate(${turn([x, y], f.place(next.lat, next.lon))})`, d: `M0 ${-size - 13}l7 12-7-3-7 3z` }) : null,
    svg('g', { class: 'mark-sign' }, sign),
    named(f, m, x, y, size + (m.id === chosen ? 9 : 3), taken, m.id === chosen || m.kind === 'emergency'));
}

/** Somebody beyond the edge: an arrow that points there. @type {(f: Frame, m: Thing, at: number[], chosen: string, taken: Room[]) => any} */
function arrow(f, m, [x, y], chosen, taken) {
  const [cx, cy, inset] = [f.width / 2, f.height / 2, 30];
  const k = Math.min(Math.abs((cx - inset) / (x - cx || 1e-9)), Math.abs((cy - inset) / (y - cy || 1e-9)));
  const py = Math.max(60, cy + (y - cy) * k);
  const px = Math.min(cx + (x - cx) * k, py < KEYS.h ? f.width - KEYS.w - 14 : f.width);
  return svg('g', { class: `${classOf(m, chosen)} edge`, 'data-mark': m.id, transform: `translate(${px.toFixed(1)} ${py.toFixed(1)})` },
    svg('circle', { class: 'mark-target', r: 28 }),
    svg('path', { class: 'mark-body', transform: `rotate(${turn([cx, cy], [x, y])})`, d: 'M0-12L8 7 0 3-8 7z' }),
    named(f, m, px, py, 15, taken, m.id === chosen || m.kind === 'emergency'));
}

/**
 * The marks in view, and arrows for people and emergencies beyond it. The first
 * ones win the room for their names, and lie on top.
 * @type {(f: Frame, things: Thing[], chosen: string, reserved: Room[]) => Part}
 */
export function marksOf(f, things, chosen, reserved) {
  const all = things.map((m) => ({ m, at: f.place(m.lat, m.lon) }));
  const seen = (/** @type {number[]} */ [x, y]) => x >= 6 && y >= 6 && x <= f.width - 6 && y <= f.height - 6;
  const inView = all.filter(({ at }) => seen(at));
  const inside = inView.slice(0, MOST_MARKS);
  const beyond = all.filter(({ m, at }) => !seen(at) && (!m.object || m.kind === 'emergency' || (m.id === chosen && !m.outline))).slice(0, MOST_ARROWS);
  const taken = inside.filter(({ m }) => !m.outline).map(({ at: [x, y] }) => ({ x: x - 12, y: y - 12, w: 24, h: 24 }));
  taken.push(...reserved, { x: f.width - KEYS.w, y: 0, ...KEYS }, { x: 0, y: f.height - 56, w: 190, h: 56 }, { x: 0, y: 0, w: 260, h: 42 }); // and the scale's, and the reference's
  return { of: inView.length, drawn: [...inside.map(({ m, at }) => figure(f, m, at, chosen, taken)), ...beyond.map(({ m, at }) => arrow(f, m, at, chosen, taken))].reverse() };
}

/** Pixels of a line, without those that fall on one another; none when it is out of view. @type {(f: Frame, points: Place[]) => number[][]} */
function pixels(f, points) {
  /** @type {number[][]} */
  const line = [];
  for (const p of points) {
    const [at, last] = [f.place(p.lat, p.lon), line.at(-1)];
    if (!last || Math.abs(at[0] - last[0]) + Math.abs(at[1] - last[1]) >= 1) line.push(at);
  }
  const out = line.every(([x]) => x < 0) || line.every(([x]) => x > f.width) || line.every(([, y]) => y < 0) || line.every(([, y]) => y > f.height);
  return out || line.length < 2 ? [] : line;
}

/** Dashes along a line that is this long cost a phone seconds, though they are out of view. @param {number[][]} line */
const undashed = (line) => (line.some(([x, y]) => Math.abs(x) + Math.abs(y) > 10000) ? ' undashed' : '');

/** A line, area, circle or route. @type {(f: Frame, m: Pick<Thing, 'id' | 'kind' | 'old' | 'outline' | 'object'>, chosen: string) => any} */
export function drawing(f, m, chosen) {
  const line = pixels(f, m.outline ?? []);
  if (!line.length) return null;
  const closed = m.kind === 'area' || m.kind === 'circle';
  const [d, colour, fill] = [pathOf(line) + (closed ? 'z' : ''), colourOf(m.object?.colour)?.slice(0, 7) ?? 'currentColor', closed ? colourOf(m.object?.fill) : null];
  const legs = m.kind === 'route' ? line.slice(1).map((b, i) => [line[i], b]).filter(([a, b]) => Math.hypot(b[0] - a[0], b[1] - a[1]) > 40) : [];
  return svg('g', { class: `drawing is-${m.kind}${m.old ? ' old' : ''}${m.id === chosen ? ' chosen' : ''}`, 'data-mark': m.id },
    fill ? svg('path', { class: 'drawing-fill', d, fill: fill.slice(0, 7), 'fill-opacity': fill.length > 7 ? Math.min(0.5, parseInt(fill.slice(7), 16) / 255) : 0.2 }) : null,
    svg('path', { class: 'drawing-target', d }), svg('path', { class: 'drawing-casing', d }), svg('path', { class: `drawing-line${undashed(line)}`, d, stroke: colour }),
    legs.map(([a, b]) => svg('path', { class: 'drawing-arrow', fill: colour, d: 'M0-8l7 13-7-3-7 3z', transform: `translate(${(a[0] + b[0]) / 2} ${(a[1] + b[1]) / 2}) rotate(${turn(a, b)})` })));
}

/** Every so-manyth point of a line, and its last. @type {(points: Place[], most: number) => Place[]} */
export function thinned(points, most) {
  const step = Math.ceil(points.length / most);
  return step <= 1 ? points : points.filter((_, i) => i % step === 0 || i === points.length - 1);
}

/** The drawings in view. Of very many, the long ones lose points; a small one needs few. @type {(f: Frame, things: Thing[], chosen: string) => Part} */
export function drawingsOf(f, things, chosen) {
  const sight = Math.hypot(f.width, f.height) * f.scale;
  const all = things.filter((m) => m.outline && way(f.center, m).metres < sight + (m.reach ?? 0));
  const near = all.slice(0, MOST_MARKS);
  const share = near.reduce((n, m) => n + (m.outline?.length ?? 0), 0) > MOST_POINTS ? MOST_POINTS / near.length : Infinity;
  const drawn = near.map((m) => drawing(f, { ...m, outline: thinned(m.outline ?? [], Math.min(m.id === chosen ? Infinity : share, 16 + (4 * (m.reach ?? 0)) / f.scale)) }, chosen));
  return { of: all.length, drawn: drawn.reverse() };
}

/** Where people have been. @type {(f: Frame, tracks: {points: Place[]}[]) => any[]} */
export const tracksOf = (f, tracks) => tracks.map(({ points }) => pixels(f, points)).filter((line) => line.length).map((line) => svg('path', { class: `track${undashed(line)}`, d: pathOf(line) }));

/** The room for the words of a way; none where they would cover both its ends. @type {(f: Frame, from: Place, to: Place) => Room[]} */
export function wayRoom(f, from, to) {
  const [a, b, w] = [f.place(from.lat, from.lon), f.place(to.lat, to.lon), wide(wayText(from, to)) + 8];
  if (Math.abs(b[0] - a[0]) < w + 40 && Math.abs(b[1] - a[1]) < 64) return [];
  return [{ x: Math.min(f.width - w - 4, Math.max(4, (a[0] + b[0] - w) / 2)), y: Math.min(f.height - 76, Math.max(48, (a[1] + b[1]) / 2 - 12)), w, h: 24 }];
}

/** The line from one place to another, with its length and bearing. @type {(f: Frame, from: Place, to: Place) => any} */
export const wayLine = (f, from, to) => svg('g', { class: 'way-line' }, svg('path', { d: pathOf([f.place(from.lat, from.lon), f.place(to.lat, to.lon)]) }),
  wayRoom(f, from, to).map(({ x, y, w, h }) => [svg('rect', { x, y, width: w, height: h, rx: h / 2 }), svg('text', { x: x + w / 2, y: y + 17, 'text-anchor': 'middle' }, wayText(from, to))]));
