// @ts-check
// The ground as map files have it, in Web Mercator, and the MGRS grid over it: each
// zone's lines within that zone, so they lean and meet as on a printed map.
import { svg } from '../lib/dom.mjs';
import { plane, toMGRS, zoneOf } from '../lib/mgrs.mjs';
import { RAD, wrap } from './geometry.mjs';
import { digits, spacing, steps } from './grid.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {object} Frame A view of the ground.
 * @property {Place} center
 * @property {number} scale metres a pixel, in the middle
 * @property {number} width
 * @property {number} height
 * @property {(lat: number, lon: number) => number[]} place
 * @property {(x: number, y: number) => Place} ground
 * @property {number} [zoom] as MapLibre counts it; a frame of the plain grid has none
 * @typedef {{west: number, east: number, south: number, north: number}} Box
 */

export const EQUATOR = 40075016.686; // metres
const SQUARE = 100000;
export const POLAR = 80; // degrees; beyond, the plain grid is shown

/** @type {(center: Place, scale: number, width: number, height: number) => Frame} */
export function mercator(center, scale, width, height) {
  const world = (EQUATOR * Math.cos(center.lat * RAD)) / scale; // pixels
  const up = (/** @type {number} */ lat) => (Math.asinh(Math.tan(Math.max(-89.9, Math.min(89.9, lat)) * RAD)) / (2 * Math.PI)) * world;
  const top = up(center.lat) + height / 2;
  return {
    center, scale, width, height, zoom: Math.log2(world / 512),
    place: (lat, lon) => [width / 2 + (wrap(lon - center.lon) / 360) * world, top - up(lat)],
    ground: (x, y) => ({ lat: Math.atan(Math.sinh(((top - y) / world) * 2 * Math.PI)) / RAD, lon: wrap(center.lon + ((x - width / 2) / world) * 360) }),
  };
}

/** What a frame shows. Its longitudes go on beyond 180. @type {(f: Frame) => Box} */
export function boxOf(f) {
  const half = Math.min(179, (f.width / 2) * wrap(f.ground(f.width / 2 + 1, 0).lon - f.center.lon));
  return { west: f.center.lon - half, east: f.center.lon + half, south: f.ground(0, f.height).lat, north: f.ground(0, 0).lat };
}

/** The parts of grid zones in a box. Their borders lie at multiples of 3°. @param {Box} box */
function zones(box) {
  /** @type {(Box & {zone: number})[]} */
  const cells = [];
  for (let band = -80; band <= 72; band += 8) {
    const [south, north] = [Math.max(band, box.south), Math.min(band === 72 ? 84 : band + 8, box.north)];
    for (let lon = Math.floor(box.west / 3) * 3; south < north && lon < box.east; lon += 3) {
      const [zone, east, last] = [zoneOf(band + 1, wrap(lon + 1)), Math.min(lon + 3, box.east), cells.at(-1)];
      if (last?.zone === zone && last.south === south) last.east = east;
      else cells.push({ zone, south, north, west: Math.max(lon, box.west), east });
    }
  }
  return cells;
}

/** @param {number[][]} points */
export const pathOf = (points) => `M${points.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join('L')}`;

/** Where a line crosses a value of one axis. @type {(line: number[][], axis: number, at: number) => number} */
function crossing(line, axis, at) {
  const i = Math.max(1, line.findIndex((p, k) => k > 0 && (p[axis] - at) * (line[k - 1][axis] - at) <= 0));
  const [a, b] = [line[i - 1], line[i]];
  return a[1 - axis] + ((at - a[axis]) / (b[axis] - a[axis])) * (b[1 - axis] - a[1 - axis]);
}

/** @type {(f: Frame, cell: Box) => any} */
function zoneGrid(f, cell) {
  const [[left, top], [right, bottom]] = [f.place(cell.north, cell.west), f.place(cell.south, cell.east)];
  const [w, hgt, lat, lon] = [right - left, bottom - top, (cell.south + cell.north) / 2, (cell.west + cell.east) / 2];
  if (!(w >= 1 && hgt >= 1)) return null;
  const border = svg('path', { class: 'grid-zone', d: `${right < f.width - 1 ? `M${right} ${top}v${hgt}` : 'M0 0'}${top > 1 ? `M${left} ${top}h${w}` : ''}` });
  if (SQUARE / f.scale < 60) return [border, w > 60 && hgt > 40 ? svg('text', { class: 'grid-square', x: left + w / 2, y: top + hgt / 2, 'text-anchor': 'middle' }, toMGRS(lat, wrap(lon), 0).split(' ')[0]) : null];
  const utm = plane(lat, wrap(lon));
  const rim = [cell.south, cell.north].flatMap((a) => [cell.west, lon, cell.east].map((o) => utm.to(a, wrap(o))));
  const spare = f.scale * 40;
  const [x0, x1] = [Math.min(...rim.map((p) => p.x)) - spare, Math.max(...rim.map((p) => p.x)) + spare];
  const [y0, y1] = [Math.min(...rim.map((p) => p.y)) - spare, Math.max(...rim.map((p) => p.y)) + spare];
  const at = (/** @type {number} */ x, /** @type {number} */ y) => {
    const p = utm.from(x, y);
    return f.place(p.lat, p.lon);
  };
  const parts = f.scale < 30 ? [0, 1] : [0, 0.125, 0.25, 0.375, 0.5, 0.625, 0.75, 0.875, 1]; // from near, lines are straight
  const s = spacing(f.scale);
  const uprights = steps(x0, x1, s).map((v) => ({ v, line: parts.map((k) => at(v, y0 + k * (y1 - y0))) }));
  const levels = steps(y0, y1, s).map((v) => ({ v, line: parts.map((k) => at(x0 + k * (x1 - x0), v)) }));
  const lines = (/** @type {boolean} */ heavy) => [...uprights, ...levels].filter(({ v }) => (s < SQUARE && v % SQUARE === 0) === heavy).map(({ line }) => pathOf(line)).join('') || 'M0 0';
  const inside = (/** @type {number} */ x, /** @type {number} */ y) => x > left + 12 && x < right - 12 && y > top && y < bottom;
  const squares = s < SQUARE / 10 ? [] : steps(x0 - SQUARE, x1, SQUARE).flatMap((x) => steps(y0 - SQUARE, y1, SQUARE).map((y) => at(x + SQUARE / 2, y + SQUARE / 2)));
  return [
    svg('svg', { x: left, y: top, width: w, height: hgt, viewBox: `${left} ${top} ${w} ${hgt}` }, svg('path', { class: 'grid-line', d: lines(false) }), svg('path', { class: 'grid-heavy', d: lines(true) })),
    border,
    squares.filter(([x, y]) => inside(x, y)).map(([x, y]) => {
      const p = f.ground(x, y);
      return svg('text', { class: 'grid-square', x, y: y + 6, 'text-anchor': 'middle' }, toMGRS(p.lat, p.lon, 0).split(' ').pop());
    }),
    s < SQUARE ? [
      uprights.map(({ v, line }) => [crossing(line, 1, f.height - 12), v]).filter(([x]) => x > 44 && inside(x, f.height - 12))
        .map(([x, v]) => svg('text', { class: 'grid-digits', x, y: f.height - 8, 'text-anchor': 'middle' }, digits(v, s))),
      levels.map(({ v, line }) => [crossing(line, 0, 16), v]).filter(([y]) => y > 56 && y < f.height - 26 && inside(16, y))
        .map(([y, v]) => svg('text', { class: 'grid-digits', x: 8, y: y + 4 }, digits(v, s))),
    ] : null,
  ];
}

/** @param {Frame} f */
export const mercatorLines = (f) => zones(boxOf(f)).map((cell) => zoneGrid(f, cell));
