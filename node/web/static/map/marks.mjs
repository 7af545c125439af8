// @ts-check
// Draws people, objects and tracks as SVG. Each kind has its own shape, so that no information
// depends on colour alone. A Thing is a person or an object. A mark is the symbol of a thing at one
// point, and a drawing is a line, area, circle or route.
import { svg } from '../lib/dom.mjs';
import { now, number, span, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { nameText, tone } from '../ui/parts.mjs';
import { reportSign } from '../report/icons.mjs';
import { commonName, crowdsOf, freePlace } from './crowds.mjs';
import { ahead, RAD, way, wayText } from './geometry.mjs';
import { initials } from './initials.mjs';
import { pathOf } from './mercator.mjs';
import { symbolOf } from './symbols.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {import('./mercator.mjs').Frame} Frame
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {{drawn: any[], of: number}} Part the drawn elements, and the number of things in view, drawn or not
 * @typedef {import('./crowds.mjs').Room} Room
 * @typedef {import('./crowds.mjs').Point} Point
 * @typedef {object} Sign what is drawn at one place
 * @property {Thing[]} things one, or a crowd with the most urgent first
 * @property {Point} at where it is drawn
 * @property {Point} place where its things are
 * @property {boolean} beyond the place is out of view, and the sign points to it
 */

export const MOST_MARKS = 300; // limit for marks, and again for drawings; the list shows all
const MAX_TOTAL_POINTS = 12000; // across all drawings in view
const MAX_LABEL = 24; // characters
const [ALARM_RINGS, OTHER_RINGS] = [8, 2]; // how many signs' widths a sign may move aside
const NARROW_PX = 600;
const ALARM_WEIGHT = 100; // a label that must be shown covers so many other things rather than one alarm
const HOSTILE_WEIGHT = 10; // or one enemy, whose name it would seem to be
const LABEL_H = 16;
const LEGEND_H = 68; // covered by the scale and the north arrow, at the bottom
const BUTTON_AREA = { w: 72, h: 260 }; // covered by the map's buttons, top right

const textWidth = (/** @type {string} */ words) => 8 + [...words].length * 7.6;
/** @type {(a: Room, b: Room) => boolean} */
const disjoint = (a, b) => a.x + a.w < b.x || b.x + b.w < a.x || a.y + a.h < b.y || b.y + b.h < a.y;

/**
 * Validates a colour that another user has sent: returns it if it is a hex colour, and otherwise
 * null.
 * @param {unknown} v
 */
export const colourOf = (v) => (typeof v === 'string' && /^#[0-9a-f]{6}([0-9a-f]{2})?$/i.test(v) ? v : null);

/** @type {(m: Thing, chosen: string) => string} */
const classOf = (m, chosen) => `${m.object ? 'object-mark' : 'place-mark'} is-${m.kind}${m.kind === 'own' ? ' own' : ''}${m.alarm ? ` alarm-${m.alarm}` : ''}${m.old ? ' old' : ''}${m.id === chosen ? ' chosen' : ''}`;

/**
 * Returns a thing's symbol, centred on (0, 0). Without a military symbol, the user is a disc in a
 * ring, a live position a disc, and a one-off position a rectangle (a diamond would mean hostile).
 * @param {Pick<Thing, 'kind' | 'type' | 'object' | 'message'>} m
 */
export function signOf(m) {
  if (m.kind === 'emergency') return [svg('path', { class: 'mark-alarm', d: 'M0-17L17 13H-17z' }), svg('path', { class: 'mark-alarm-sign', d: 'M0-6V3M0 8v.1' })];
  const symbol = symbolOf(m.type ?? '') ?? reportSign(m);
  if (symbol) return symbol;
  if (m.kind === 'own') return [svg('circle', { class: 'mark-body', r: 9 }), svg('circle', { class: 'mark-core', r: 3.5 })];
  if (m.message) return personSign(m.message.from, m.kind === 'live');
  return [svg('rect', { class: 'mark-spot', x: -8, y: -8, width: 16, height: 16, rx: 4, fill: colourOf(m.object?.colour)?.slice(0, 7) ?? 'currentColor' }), svg('circle', { class: 'mark-dot', r: 2 })];
}

/**
 * Returns a disc or rectangle with a person's initials, in the colour of their avatar.
 * @type {(person: any, live: boolean) => SVGElement}
 */
const personSign = (person, live) => svg('g', { class: `mark-person ${tone(person?.id)}` },
  live ? svg('circle', { class: 'mark-body', r: 14 }) : svg('path', { class: 'mark-body', d: 'M-16-12h32v24h-32z' }),
  svg('text', { class: 'symbol-text', y: 4, 'text-anchor': 'middle' }, initials(nameText(person))));

/**
 * Returns a mark's label: its name and, for people and alarms, its age if that is a minute or more.
 * In a narrow view, the cross alone says MEDEVAC.
 * @type {(m: Thing, f: Frame) => string}
 */
function labelOf(m, frame) {
  if (m.object?.layer && !m.object.label) return '';
  const seconds = (now() - Date.parse(m.time)) / 1000;
  const aging = m.message || m.kind === 'own' || m.kind === 'emergency' || m.alarm;
  const age = aging && seconds >= 60 ? span(seconds).replace(/[\u2068\u2069]/g, '') : '';
  const name = m.alarm && frame.width < NARROW_PX ? m.name.replace(/^MEDEVAC /, '') : m.name;
  return [text.label(name, MAX_LABEL), m.alarm === 'taken' ? t('map.taken') : age].filter(Boolean).join('\u200e · ');
}

/** @param {Thing[]} things */
function crowdLabel(things) {
  const names = things.map((m) => m.name);
  const common = isHostile(things[0]) ? '' : commonName(names);
  const unnamed = things[0].object?.layer && !things[0].object.label;
  if (common || unnamed) return text.label(common, MAX_LABEL);
  return text.label(names.length === 2 ? names.join(' / ') : `${names[0]}, …`, MAX_LABEL);
}

/**
 * Places a label on a free side of its mark, or returns null if no side is free. If `force` is
 * true, it takes the side where it covers least.
 * @type {(f: Frame, m: Thing, words: string, at: Point, gap: number, occupied: Room[], force: boolean) => any}
 */
function placeLabel(frame, m, words, { x, y }, gap, occupied, force) {
  if (!words) return null;
  const w = textWidth(words);
  const sides = [
    { x: x + gap, y: y - 8, anchor: 'start', tx: gap + 1 }, { x: x - gap - w, y: y - 8, anchor: 'end', tx: -gap - 1 },
    { x: x - w / 2, y: y + gap, anchor: 'middle', tx: 0 }, { x: x - w / 2, y: y - gap - LABEL_H, anchor: 'middle', tx: 0 },
  ].map((s) => ({ ...s, w, h: LABEL_H }));
  if (m.outline) sides.reverse();
  const inside = sides.filter((s) => s.x > 2 && s.x + w < frame.width - 2 && s.y > 0 && s.y + s.h < frame.height);
  const cost = (/** @type {Room} */ side) => occupied.reduce((sum, o) => sum + (disjoint(side, o) ? 0 : o.weight ?? 1), 0);
  const at = inside.find((s) => occupied.every((o) => disjoint(s, o))) ?? (force ? inside.sort((a, b) => cost(a) - cost(b))[0] : null);
  if (!at) return null; // the list still shows the name
  occupied.push({ ...at, weight: m.alarm ? ALARM_WEIGHT : 1 });
  return svg('text', { class: 'mark-name', x: at.tx, y: at.y - y + 13, 'text-anchor': at.anchor }, words);
}

/**
 * Returns the direction from pixel `a` to pixel `b`, in degrees clockwise from up.
 * @type {(a: number[], b: number[]) => string}
 */
const angleBetween = (a, b) => (Math.atan2(b[0] - a[0], a[1] - b[1]) / RAD).toFixed(1);

const isHostile = (/** @type {Thing} */ m) => /^a-[hsjk]-/.test(m.type ?? '');
const isSitrep = (/** @type {Thing} */ m) => Boolean(m.object?.report) && m.type?.startsWith('a-f-');
const translation = (/** @type {Point} */ { x, y }) => `translate(${x.toFixed(1)} ${y.toFixed(1)})`;

/** How bad it is to cover a thing's sign. @param {Thing} m */
const weightOf = (m) => (m.alarm ? ALARM_WEIGHT : isHostile(m) ? HOSTILE_WEIGHT : 1);

/** The lowest is drawn on top, keeps its place and gets its label first. @type {(m: Thing, chosen: string) => number} */
const rankOf = (m, chosen) => [m.alarm === 'open', m.alarm === 'taken', m.id === chosen, m.kind === 'own', isHostile(m), Boolean(m.message), true].indexOf(true);

/** Things of one family can form a crowd. @type {(m: Thing, chosen: string) => string} */
function familyOf(m, chosen) {
  if (m.alarm || m.id === chosen || m.kind === 'own' || m.outline) return '';
  if (isHostile(m)) return 'hostile';
  return m.message || isSitrep(m) ? 'people' : 'objects';
}

/** @type {(m: Thing) => number} the radius of a thing's symbol, with its margin */
const sizeOf = (m) => (m.outline ? 2 : m.kind === 'emergency' || m.alarm === 'open' ? 21 : m.type?.startsWith('a-') ? 21 : m.message || m.alarm ? 17 : 12);

/** Draws the line from a sign that has given way to its true place. @param {Sign} sign */
function leader({ at, place }) {
  const [dx, dy] = [place.x - at.x, place.y - at.y];
  return dx || dy ? svg('g', { class: 'mark-leader' }, svg('path', { d: `M0 0L${dx} ${dy}` }), svg('circle', { cx: dx, cy: dy, r: 2.5 })) : null;
}

/** @type {(f: Frame, sign: Sign, chosen: string, occupied: Room[]) => any} */
function drawMark(frame, sign, chosen, occupied) {
  const { things: [m], at, place } = sign;
  const r = (m.accuracy ?? 0) / frame.scale;
  const symbol = m.outline ? null : signOf(m);
  const size = sizeOf(m);
  const next = m.course === undefined ? null : ahead(m, m.course, frame.scale * 20);
  return svg('g', { class: classOf(m, chosen), 'data-mark': m.id, transform: translation(at) },
    r > 14 && r < frame.width * 2 ? svg('circle', { class: 'accuracy-ring', r, cx: place.x - at.x, cy: place.y - at.y }) : null,
    leader(sign),
    svg('circle', { class: 'mark-target', r: m.outline ? 14 : 28 }),
    m.alarm === 'open' && !m.old ? svg('circle', { class: 'mark-call', r: 21 }) : null,
    m.id === chosen && symbol ? svg('circle', { class: 'mark-ring', r: size + 6 }) : null,
    next ? svg('path', { class: 'mark-course', transform: `rotate(${angleBetween([place.x, place.y], frame.place(next.lat, next.lon))})`, d: `M0 ${-size - 13}l7 12-7-3-7 3z` }) : null,
    svg('g', { class: 'mark-sign' }, symbol),
    placeLabel(frame, m, labelOf(m, frame), at, size + (m.id === chosen ? 9 : 3), occupied, m.id === chosen || Boolean(m.alarm)));
}

/** The id of a crowd's mark. @param {Thing[]} things */
const crowdID = (things) => `crowd ${things[0].id}`;

/** People are a disc with their number. Other crowds keep their first symbol, so that an enemy stays one. @type {(f: Frame, sign: Sign, occupied: Room[]) => any} */
function drawCrowd(frame, sign, occupied) {
  const { things, at } = sign;
  const [first] = things;
  const ofPeople = Boolean(first.message) && !isHostile(first);
  const rim = things.some((m) => m.old) && svg('circle', { class: 'crowd-rim', r: 19.5 }); // a crowd must not hide that somebody is missing
  const count = svg('g', { class: 'crowd-count', transform: ofPeople ? null : 'translate(13 -14)' },
    svg('circle', { r: ofPeople ? 16 : 10 }), svg('text', { class: 'symbol-text', y: ofPeople ? 5 : 4, 'text-anchor': 'middle' }, number(things.length)));
  return svg('g', { class: `crowd${ofPeople ? ' of-people' : ''}${things.every((m) => m.old) ? ' old' : ''}`, 'data-mark': crowdID(things), transform: translation(at) },
    leader(sign), svg('circle', { class: 'mark-target', r: 28 }), ofPeople ? rim : svg('g', { class: 'mark-sign' }, signOf(first)), count,
    placeLabel(frame, first, crowdLabel(things), at, 22, occupied, false));
}

/**
 * Draws an arrow at the edge of the view that points to something outside it. An alarm keeps its symbol.
 * @type {(f: Frame, sign: Sign, chosen: string, occupied: Room[]) => any}
 */
function drawEdgeArrow(frame, { things, at }, chosen, occupied) {
  const m = things.find((thing) => !thing.old) ?? things[0];
  const transform = `rotate(${angleBetween([frame.width / 2, frame.height / 2], frame.place(m.lat, m.lon))})`;
  const words = things.length > 1 ? `${crowdLabel(things)} (${number(things.length)})` : labelOf(m, frame);
  const person = m.message ? ` mark-person ${tone(m.message.from?.id)}` : '';
  return svg('g', { class: `${classOf(m, chosen)} edge${person}`, 'data-mark': things.length > 1 ? crowdID(things) : m.id, transform: translation(at) },
    svg('circle', { class: 'mark-target', r: 28 }),
    svg('path', { class: 'mark-body', transform, d: m.alarm ? 'M0-30L10-16H-10z' : 'M0-12L8 7 0 3-8 7z' }),
    m.alarm ? svg('g', { class: 'mark-sign', transform: 'scale(.85)' }, signOf(m)) : null,
    placeLabel(frame, m, words, at, m.alarm ? 26 : 15, occupied, m.id === chosen || Boolean(m.alarm)));
}

/** Returns where the edge of the view lies in the direction of a place outside it. @type {(f: Frame, place: Point) => Point} */
function edgeTowards(frame, { x, y }) {
  const cx = frame.width / 2;
  const cy = frame.height / 2;
  const inset = 32;
  const k = Math.min(Math.abs((cx - inset) / (x - cx || 1e-9)), Math.abs((cy - inset) / (y - cy || 1e-9)));
  const py = Math.max(72, Math.min(frame.height - LEGEND_H - 12, cy + (y - cy) * k));
  return { x: Math.min(cx + (x - cx) * k, py < BUTTON_AREA.h ? frame.width - BUTTON_AREA.w - 24 : frame.width), y: py };
}

/**
 * Returns the signs to draw, the most urgent first: those of the things in view, and those that
 * point to the people and alarms outside it.
 * @type {(f: Frame, things: Thing[], chosen: string) => Sign[]}
 */
function signsOf(frame, things, chosen) {
  const spots = things.flatMap((m) => {
    const [x, y] = frame.place(m.lat, m.lon);
    const beyond = !(x >= 6 && y >= 6 && x <= frame.width - 6 && y <= frame.height - 6);
    const pointedTo = !m.object || m.alarm || m.kind === 'emergency' || (m.id === chosen && !m.outline);
    if (beyond && !pointedTo) return [];
    const family = familyOf(m, chosen);
    return { m, beyond, rank: rankOf(m, chosen), family: family && beyond ? 'beyond' : family, ...(beyond ? edgeTowards(frame, { x, y }) : { x, y }) };
  });
  return crowdsOf(spots.sort((a, b) => a.rank - b.rank)).map(({ x, y, members }) => {
    const all = members.map(({ m }) => m);
    const people = all.filter((m) => m.message); // they stand for the SITREPs among them
    const shown = members[0].family === 'people' && people.length > 0 ? people : all;
    const place = shown.length === 1 ? members[0] : { x, y };
    return { things: shown, at: place, place, beyond: members[0].beyond };
  });
}

/**
 * Draws the marks. Nothing covers an alarm: other signs give way to it, and it gives way to the
 * `controls` that float on the map. `crowds` has the things of each crowd by the id of its mark.
 * `of` counts signs, and `things` what they stand for.
 * @type {(f: Frame, things: Thing[], chosen: string, reserved: Room[], controls: Room[]) => Part & {things: number, crowds: Map<string, Thing[]>}}
 */
export function marksOf(frame, things, chosen, reserved, controls) {
  const all = signsOf(frame, things, chosen);
  const signs = all.slice(0, MOST_MARKS);
  /** @type {Point[]} */
  const taken = [];
  const own = signs.filter((s) => s.things[0].kind === 'own').map((s) => s.place); // it would hide the number of a crowd
  for (const sign of signs) {
    const [m] = sign.things;
    if (m.outline || m.kind === 'own') continue; // the user's own place is never moved, and small
    sign.at = freePlace(sign.place, sign.things.length > 1 ? [...taken, ...own] : taken, m.alarm ? controls : [], frame, m.alarm ? ALARM_RINGS : OTHER_RINGS);
    taken.push(sign.at);
  }
  /** @type {Room[]} */
  const occupied = signs.filter((s) => !s.things[0].outline).map(({ at: { x, y }, things: [m] }) => ({ x: x - 13, y: y - 13, w: 26, h: 26, weight: weightOf(m) }));
  // Also keep labels off the buttons, the scale bar and the grid reference.
  occupied.push(...reserved, ...controls, { x: frame.width - BUTTON_AREA.w, y: 0, ...BUTTON_AREA }, { x: 0, y: frame.height - LEGEND_H, w: 190, h: LEGEND_H }, { x: 0, y: 0, w: 260, h: 42 });
  const draw = (/** @type {Sign} */ sign) => {
    if (sign.beyond) return drawEdgeArrow(frame, sign, chosen, occupied);
    return sign.things.length > 1 ? drawCrowd(frame, sign, occupied) : drawMark(frame, sign, chosen, occupied);
  };
  const crowds = new Map(signs.filter((s) => s.things.length > 1).map((s) => [crowdID(s.things), s.things]));
  return { of: all.length, things: all.reduce((sum, s) => sum + s.things.length, 0), drawn: signs.map(draw).reverse(), crowds };
}

/**
 * Projects a line to pixels, and skips points within a pixel of the previous one. Returns [] if the
 * line is out of view.
 * @type {(f: Frame, points: Place[]) => number[][]}
 */
function toPixelLine(frame, points) {
  /** @type {number[][]} */
  const line = [];
  for (const p of points) {
    const at = frame.place(p.lat, p.lon);
    const last = line.at(-1);
    if (!last || Math.abs(at[0] - last[0]) + Math.abs(at[1] - last[1]) >= 1) line.push(at);
  }
  const offScreen = line.every(([x]) => x < 0) || line.every(([x]) => x > frame.width) || line.every(([, y]) => y < 0) || line.every(([, y]) => y > frame.height);
  return offScreen || line.length < 2 ? [] : line;
}

/**
 * Returns the CSS class that turns dashes off if a line is very long. A phone takes seconds to draw
 * such a line dashed, because it also computes the dashes that are out of view.
 * @param {number[][]} line
 */
const undashed = (line) => (line.some(([x, y]) => Math.abs(x) + Math.abs(y) > 10000) ? ' undashed' : '');

/**
 * Draws a line, area, circle or route.
 * @type {(f: Frame, m: Pick<Thing, 'id' | 'kind' | 'old' | 'outline' | 'object'>, chosen: string) => any}
 */
export function drawing(frame, m, chosen) {
  const line = toPixelLine(frame, m.outline ?? []);
  if (!line.length) return null;
  const closed = m.kind === 'area' || m.kind === 'circle';
  const d = pathOf(line) + (closed ? 'z' : '');
  const colour = colourOf(m.object?.colour)?.slice(0, 7) ?? 'currentColor';
  const fill = closed ? colourOf(m.object?.fill) : null;
  const legs = m.kind === 'route' ? line.slice(1).map((b, i) => [line[i], b]).filter(([a, b]) => Math.hypot(b[0] - a[0], b[1] - a[1]) > 40) : [];
  return svg('g', { class: `drawing is-${m.kind}${m.old ? ' old' : ''}${m.id === chosen ? ' chosen' : ''}`, 'data-mark': m.id },
    fill ? svg('path', { class: 'drawing-fill', d, fill: fill.slice(0, 7), 'fill-opacity': fill.length > 7 ? Math.min(0.5, parseInt(fill.slice(7), 16) / 255) : 0.2 }) : null,
    svg('path', { class: 'drawing-target', d }), svg('path', { class: 'drawing-casing', d }), svg('path', { class: `drawing-line${undashed(line)}`, d, stroke: colour }),
    legs.map(([a, b]) => svg('path', { class: 'drawing-arrow', fill: colour, d: 'M0-8l7 13-7-3-7 3z', transform: `translate(${(a[0] + b[0]) / 2} ${(a[1] + b[1]) / 2}) rotate(${angleBetween(a, b)})` })));
}

/**
 * Reduces a line to about `most` points by keeping every nth point and the last.
 * @type {(points: Place[], most: number) => Place[]}
 */
export function thinned(points, most) {
  const step = Math.ceil(points.length / most);
  return step <= 1 ? points : points.filter((_, i) => i % step === 0 || i === points.length - 1);
}

/**
 * Draws the drawings in view. Outlines are thinned when they are small on screen, or when there are
 * too many points in total.
 * @type {(f: Frame, things: Thing[], chosen: string) => Part}
 */
export function drawingsOf(frame, things, chosen) {
  const viewDiagonal = Math.hypot(frame.width, frame.height) * frame.scale;
  const all = things.filter((m) => m.outline && way(frame.center, m).metres < viewDiagonal + (m.reach ?? 0));
  const near = all.slice(0, MOST_MARKS);
  const pointsPerDrawing = near.reduce((n, m) => n + (m.outline?.length ?? 0), 0) > MAX_TOTAL_POINTS ? MAX_TOTAL_POINTS / near.length : Infinity;
  const drawn = near.map((m) => drawing(frame, { ...m, outline: thinned(m.outline ?? [], Math.min(m.id === chosen ? Infinity : pointsPerDrawing, 16 + (4 * (m.reach ?? 0)) / frame.scale)) }, chosen));
  return { of: all.length, drawn: drawn.reverse() };
}

/**
 * Draws people's tracks.
 * @type {(f: Frame, tracks: {points: Place[], user_id: string}[]) => any[]}
 */
export const tracksOf = (frame, tracks) => tracks.flatMap((track) => {
  const line = toPixelLine(frame, track.points);
  return line.length ? svg('path', { class: `track ${tone(track.user_id)}${undashed(line)}`, d: pathOf(line) }) : [];
});

/**
 * Returns the rectangle for the distance label between two places, or [] if the places are so close
 * on screen that the label would cover them.
 * @type {(f: Frame, from: Place, to: Place) => Room[]}
 */
export function wayRoom(frame, from, to) {
  const a = frame.place(from.lat, from.lon);
  const b = frame.place(to.lat, to.lon);
  const w = textWidth(wayText(from, to)) + 8;
  if (Math.abs(b[0] - a[0]) < w + 40 && Math.abs(b[1] - a[1]) < 64) return [];
  const y = Math.min(frame.height - LEGEND_H - 24, Math.max(48, (a[1] + b[1]) / 2 - 12));
  const right = frame.width - (y < BUTTON_AREA.h ? BUTTON_AREA.w : 4);
  return [{ x: Math.max(4, Math.min(right - w, (a[0] + b[0] - w) / 2)), y, w, h: 24 }];
}

/**
 * Draws a ring around the place that the user is heading for.
 * @type {(f: Frame, at: Place) => any}
 */
export const waypointRing = (frame, at) => svg('circle', { class: 'waypoint-ring', r: 18, transform: `translate(${frame.place(at.lat, at.lon).join(' ')})` });

/**
 * Draws the line between two places, labelled with its length and bearing.
 * @type {(f: Frame, from: Place, to: Place) => any}
 */
export const wayLine = (frame, from, to) => svg('g', { class: 'way-line' }, svg('path', { d: pathOf([frame.place(from.lat, from.lon), frame.place(to.lat, to.lon)]) }),
  wayRoom(frame, from, to).map(({ x, y, w, h }) => [svg('rect', { x, y, width: w, height: h, rx: h / 2 }), svg('text', { x: x + w / 2, y: y + 17, 'text-anchor': 'middle' }, wayText(from, to))]));
