// The plain grid: MGRS lines over nothing, in the plane of their zone. It knows
// pixels and metres, and draws with SVG.
import { svg } from '../lib/dom.mjs';
import { plane, toMGRS } from '../lib/mgrs.mjs';
import { between } from '../lib/position.mjs';
import { t } from '../lib/i18n.mjs';
import { metresText } from '../place/metres.mjs';

const SQUARE = 100000;
const FAR = 1000000; // metres; beyond, a place is drawn by bearing and distance
const MIN_LINE = 46; // pixels between two labelled lines
const MIN_FINE = 9; // and between two fine ones
export const NEAREST = 0.05; // metres per pixel
export const WIDEST = 4000;

/** A view of the ground: center {lat, lon}, metres per pixel, size in pixels. */
export function frame(center, scale, width, height) {
  const p = plane(center.lat, center.lon);
  const c = p.to(center.lat, center.lon);
  const pixel = (x, y) => [width / 2 + (x - c.x) / scale, height / 2 - (y - c.y) / scale];
  const place = (lat, lon) => {
    const { metres, bearing } = between(center.lat, center.lon, lat, lon);
    if (metres < FAR) {
      const q = p.to(lat, lon);
      return pixel(q.x, q.y);
    }
    const b = (bearing * Math.PI) / 180;
    return pixel(c.x + metres * Math.sin(b), c.y + metres * Math.cos(b));
  };
  const ground = (px, py) => p.from(c.x + (px - width / 2) * scale, c.y - (py - height / 2) * scale);
  return { center, scale, width, height, c, pixel, place, ground };
}

/** The distance of labelled lines: a power of ten, as the digits of a reference are. */
export function spacing(scale) {
  for (let s = 1; s < SQUARE; s *= 10) if (s / scale >= MIN_LINE) return s;
  return SQUARE;
}

export const steps = (from, to, by) => {
  /** @type {number[]} */
  const out = [];
  for (let v = Math.ceil(from / by) * by; v <= to && out.length < 400; v += by) out.push(v);
  return out;
};

/** The digits that name a line within its 100 km square. */
export function digits(v, by) {
  const n = 5 - Math.round(Math.log10(by));
  return String(Math.floor(((((v % SQUARE) + SQUARE) % SQUARE) + 0.5) / by)).padStart(n, '0');
}

/** Lines, their digits, and the letters of the squares. */
export function gridLines(f) {
  const s = spacing(f.scale);
  const [west, east] = [f.c.x - (f.width / 2) * f.scale, f.c.x + (f.width / 2) * f.scale];
  const [south, north] = [f.c.y - (f.height / 2) * f.scale, f.c.y + (f.height / 2) * f.scale];
  const upright = (x) => `M${f.pixel(x, 0)[0].toFixed(1)} 0V${f.height}`;
  const level = (y) => `M0 ${f.pixel(0, y)[1].toFixed(1)}H${f.width}`;
  const [xs, ys] = [steps(west, east, s), steps(south, north, s)];
  const path = (lines) => lines.join('') || 'M0 0';
  const fine = s > 1 && s / 10 / f.scale >= MIN_FINE;
  const heavy = s < SQUARE ? SQUARE : 0;
  return [
    fine ? svg('path', { class: 'grid-fine', d: path([...steps(west, east, s / 10).map(upright), ...steps(south, north, s / 10).map(level)]) }) : null,
    svg('path', { class: 'grid-line', d: path([...xs.map(upright), ...ys.map(level)]) }),
    heavy ? svg('path', { class: 'grid-heavy', d: path([...steps(west, east, heavy).map(upright), ...steps(south, north, heavy).map(level)]) }) : null,
    s >= SQUARE / 10 ? squares(f, west, east, south, north) : null,
    s < SQUARE ? [
      xs.map((x) => [f.pixel(x, 0)[0], digits(x, s)]).filter(([x]) => x > 44 && x < f.width - 16).map(([x, d]) => svg('text', { class: 'grid-digits', x, y: f.height - 8, 'text-anchor': 'middle' }, d)),
      ys.map((y) => [f.pixel(0, y)[1], digits(y, s)]).filter(([y]) => y > 56 && y < f.height - 26).map(([y, d]) => svg('text', { class: 'grid-digits', x: 8, y: y + 4 }, d)),
    ] : null,
  ];
}

/** The two letters of each 100 km square, in its middle as far as that is in view. */
function squares(f, west, east, south, north) {
  const out = [];
  const half = SQUARE / 2;
  for (const x of steps(west - SQUARE, east, SQUARE)) {
    for (const y of steps(south - SQUARE, north, SQUARE)) {
      const [px, py] = f.pixel(x + half, y + half);
      if (SQUARE / f.scale < 40 || px < 0 || py < 0 || px > f.width || py > f.height) continue;
      const at = f.ground(px, py);
      out.push(svg('text', { class: 'grid-square', x: px, y: py + 8, 'text-anchor': 'middle' }, toMGRS(at.lat, at.lon, 0).split(' ').pop()));
    }
  }
  return out;
}

export { metresText };

/** A bar of a round length, and where north is. */
export function legend(f) {
  const most = Math.min(140, f.width / 4) * f.scale;
  const unit = 10 ** Math.floor(Math.log10(most));
  const length = [5, 2, 1].map((k) => k * unit).find((v) => v <= most) ?? unit;
  const px = length / f.scale;
  const [x, y] = [74, f.height - 32];
  return [
    svg('g', { class: 'scale' }, svg('path', { d: `M${x} ${y - 6}v6h${px}v-6` }), svg('text', { x: x + px / 2, y: y - 9, 'text-anchor': 'middle' }, metresText(length))),
    svg('g', { class: 'north', transform: `translate(54 ${f.height - 62})` }, svg('path', { d: 'M0 30V16M-4 21L0 15l4 6' }), svg('text', { x: 0, y: 10, 'text-anchor': 'middle' }, t('map.north'))),
  ];
}
