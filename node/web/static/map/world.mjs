// @ts-check
// Coasts and countries from Natural Earth, under all map files. They are coarse, so they
// are shown only from far away.
import { svg } from '../lib/dom.mjs';
import { wrap } from './geometry.mjs';
import { worldAtlas } from './libraries.mjs';
import { EQUATOR, mercator, pathOf } from './mercator.mjs';

export const WORLD_FROM = 1000; // metres a pixel
const SIDE = 4096; // of the world, in the units of the path

/** The countries of a TopoJSON file as a path around 0, 0. @param {any} topology */
function outline({ arcs, transform: { scale, translate }, objects }) {
  const lines = /** @type {number[][][]} */ (arcs).map((arc) => {
    let [x, y] = [0, 0];
    return arc.map(([dx, dy]) => [(x += dx) * scale[0] + translate[0], (y += dy) * scale[1] + translate[1]]);
  });
  const flat = mercator({ lat: 0, lon: 0 }, EQUATOR / SIDE, 0, 0);
  return /** @type {any[]} */ (objects.countries.geometries).flatMap((g) => (g.type === 'Polygon' ? g.arcs : g.arcs.flat())).map((/** @type {number[]} */ ring) => {
    let east = 0; // goes on across the date line
    const points = ring.flatMap((i) => (i < 0 ? lines[~i].toReversed() : lines[i])).map(([lon, lat]) => [((east += wrap(lon - east)) / 360) * SIDE, flat.place(lat, 0)[1]]);
    const [first, last] = [points[0][0], points[points.length - 1][0]];
    return `${pathOf(Math.abs(last - first) > SIDE / 2 ? [...points, [last, SIDE], [first, SIDE]] : points)}z`; // Antarctica closes over the pole
  }).join('');
}

export class World {
  #land = svg('g');
  #asked = false;
  el = svg('svg', { class: 'map-world off', 'aria-hidden': 'true' }, this.#land);

  /** @param {import('./mercator.mjs').Frame} f */
  follow(f) {
    if (this.el.classList.toggle('off', f.zoom === undefined || f.scale < WORLD_FROM)) return;
    this.#land.setAttribute('transform', `translate(${f.place(0, 0).join(' ')}) scale(${(512 * 2 ** Number(f.zoom)) / SIDE})`);
    if (this.#asked) return;
    this.#asked = true;
    worldAtlas().then(outline).then((d) => this.#land.append(...[-SIDE, 0, SIDE].map((x) => svg('path', { d, transform: `translate(${x})` }))), () => {}); // the next screen asks again
  }
}
