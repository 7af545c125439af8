// @ts-check
// The Web Mercator projection, which map files use, and the MGRS grid drawn over it. Each UTM
// zone's grid lines are clipped to that zone, so they tilt and meet as on a printed map.
import { svg } from '../lib/dom.mjs';
import { plane, toMGRS, zoneOf } from '../lib/mgrs.mjs';
import { RAD, wrap } from './geometry.mjs';
import { digits, spacing, steps } from './grid.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {object} Frame A projection of the visible area.
 * @property {Place} center
 * @property {number} scale metres per pixel at the centre
 * @property {number} width
 * @property {number} height
 * @property {(lat: number, lon: number) => number[]} place converts a position to pixels
 * @property {(x: number, y: number) => Place} ground converts pixels to a position
 * @property {number} [zoom] MapLibre's zoom level; absent in a frame of the plain grid (grid.mjs)
 * @typedef {{west: number, east: number, south: number, north: number}} Box
 */

export const EQUATOR = 40075016.686; // metres
/** the side of an MGRS square */
const SQUARE_M = 100000;
export const POLAR = 80; // degrees of latitude; beyond that, the plain grid is shown

/** @type {(center: Place, scale: number, width: number, height: number) => Frame} */
export function mercator(center, scale, width, height) {
  const world = (EQUATOR * Math.cos(center.lat * RAD)) / scale; // pixels
  const northing = (/** @type {number} */ lat) => (Math.asinh(Math.tan(Math.max(-89.9, Math.min(89.9, lat)) * RAD)) / (2 * Math.PI)) * world;
  const top = northing(center.lat) + height / 2;
  return {
    center, scale, width, height, zoom: Math.log2(world / 512),
    place: (lat, lon) => [width / 2 + (wrap(lon - center.lon) / 360) * world, top - northing(lat)],
    ground: (x, y) => ({ lat: Math.atan(Math.sinh(((top - y) / world) * 2 * Math.PI)) / RAD, lon: wrap(center.lon + ((x - width / 2) / world) * 360) }),
  };
}

/**
 * Returns a frame's bounding box. Its longitudes are not wrapped and may exceed 180.
 * @type {(f: Frame) => Box}
 */
export function boxOf(frame) {
  const half = Math.min(179, (frame.width / 2) * wrap(frame.ground(frame.width / 2 + 1, 0).lon - frame.center.lon));
  return { west: frame.center.lon - half, east: frame.center.lon + half, south: frame.ground(0, frame.height).lat, north: frame.ground(0, 0).lat };
}

/**
 * Splits a box into its grid zones. Zone borders lie at multiples of 3°.
 * @param {Box} box
 */
function zones(box) {
  /** @type {(Box & {zone: number})[]} */
  const cells = [];
  for (let band = -80; band <= 72; band += 8) {
    const [south, north] = [Math.max(band, box.south), Math.min(band === 72 ? 84 : band + 8, box.north)];
    for (let lon = Math.floor(box.west / 3) * 3; south < north && lon < box.east; lon += 3) {
      const zone = zoneOf(band + 1, wrap(lon + 1));
      const east = Math.min(lon + 3, box.east);
      const last = cells.at(-1);
      if (last?.zone === zone && last.south === south) last.east = east;
      else cells.push({ zone, south, north, west: Math.max(lon, box.west), east });
    }
  }
  return cells;
}

/**
 * Returns the SVG path data of a polyline.
 * @param {number[][]} points
 */
export const pathOf = (points) => `M${points.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join('L')}`;

/**
 * Finds where a line reaches the coordinate `at` on an axis (0 is x, 1 is y), and returns that
 * point's coordinate on the other axis.
 * @type {(line: number[][], axis: number, at: number) => number}
 */
function crossing(line, axis, at) {
  const i = Math.max(1, line.findIndex((p, k) => k > 0 && (p[axis] - at) * (line[k - 1][axis] - at) <= 0));
  const [a, b] = [line[i - 1], line[i]];
  return a[1 - axis] + ((at - a[axis]) / (b[axis] - a[axis])) * (b[1 - axis] - a[1 - axis]);
}

/** @type {(f: Frame, cell: Box) => any} */
function zoneGrid(frame, cell) {
  const [[left, top], [right, bottom]] = [frame.place(cell.north, cell.west), frame.place(cell.south, cell.east)];
  const w = right - left;
  const cellHeight = bottom - top;
  const lat = (cell.south + cell.north) / 2;
  const lon = (cell.west + cell.east) / 2;
  if (!(w >= 1 && cellHeight >= 1)) return null;
  const border = svg('path', { class: 'grid-zone', d: `${right < frame.width - 1 ? `M${right} ${top}v${cellHeight}` : 'M0 0'}${top > 1 ? `M${left} ${top}h${w}` : ''}` });
  if (SQUARE_M / frame.scale < 60) return [border, w > 60 && cellHeight > 40 ? svg('text', { class: 'grid-square', x: left + w / 2, y: top + cellHeight / 2, 'text-anchor': 'middle' }, toMGRS(lat, wrap(lon), 0).split(' ')[0]) : null];
  const utm = plane(lat, wrap(lon));
  const edgePoints = [cell.south, cell.north].flatMap((a) => [cell.west, lon, cell.east].map((o) => utm.to(a, wrap(o))));
  const margin = frame.scale * 40;
  const [x0, x1] = [Math.min(...edgePoints.map((p) => p.x)) - margin, Math.max(...edgePoints.map((p) => p.x)) + margin];
  const [y0, y1] = [Math.min(...edgePoints.map((p) => p.y)) - margin, Math.max(...edgePoints.map((p) => p.y)) + margin];
  const at = (/** @type {number} */ x, /** @type {number} */ y) => {
    const p = utm.from(x, y);
    return frame.place(p.lat, p.lon);
  };
  // When the map is zoomed in, grid lines look straight, so their two ends are enough.
  const fractions = frame.scale < 30 ? [0, 1] : [0, 0.125, 0.25, 0.375, 0.5, 0.625, 0.75, 0.875, 1];
  const s = spacing(frame.scale);
  const verticals = steps(x0, x1, s).map((v) => ({ v, line: fractions.map((k) => at(v, y0 + k * (y1 - y0))) }));
  const horizontals = steps(y0, y1, s).map((v) => ({ v, line: fractions.map((k) => at(x0 + k * (x1 - x0), v)) }));
  const lines = (/** @type {boolean} */ heavy) => [...verticals, ...horizontals].filter(({ v }) => (s < SQUARE_M && v % SQUARE_M === 0) === heavy).map(({ line }) => pathOf(line)).join('') || 'M0 0';
  const inside = (/** @type {number} */ x, /** @type {number} */ y) => x > left + 12 && x < right - 12 && y > top && y < bottom;
  const squares = s < SQUARE_M / 10 ? [] : steps(x0 - SQUARE_M, x1, SQUARE_M).flatMap((x) => steps(y0 - SQUARE_M, y1, SQUARE_M).map((y) => at(x + SQUARE_M / 2, y + SQUARE_M / 2)));
  return [
    svg('svg', { x: left, y: top, width: w, height: cellHeight, viewBox: `${left} ${top} ${w} ${cellHeight}` }, svg('path', { class: 'grid-line', d: lines(false) }), svg('path', { class: 'grid-heavy', d: lines(true) })),
    border,
    squares.filter(([x, y]) => inside(x, y)).map(([x, y]) => {
      const p = frame.ground(x, y);
      return svg('text', { class: 'grid-square', x, y: y + 6, 'text-anchor': 'middle' }, toMGRS(p.lat, p.lon, 0).split(' ').pop());
    }),
    s < SQUARE_M ? [
      verticals.map(({ v, line }) => [crossing(line, 1, frame.height - 12), v]).filter(([x]) => x > 44 && inside(x, frame.height - 12))
        .map(([x, v]) => svg('text', { class: 'grid-digits', x, y: frame.height - 8, 'text-anchor': 'middle' }, digits(v, s))),
      horizontals.map(({ v, line }) => [crossing(line, 0, 16), v]).filter(([y]) => y > 56 && y < frame.height - 26 && inside(16, y))
        .map(([y, v]) => svg('text', { class: 'grid-digits', x: 8, y: y + 4 }, digits(v, s))),
    ] : null,
  ];
}

/** @param {Frame} frame */
export const mercatorLines = (frame) => zones(boxOf(frame)).map((cell) => zoneGrid(frame, cell));
