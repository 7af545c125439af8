// @ts-check
// Keeps the signs of the map apart: like signs that would overlap become a crowd, and unlike ones
// give way to the more urgent. It works in pixels, and needs no document.

/**
 * @typedef {{x: number, y: number}} Point
 * @typedef {{x: number, y: number, w: number, h: number, weight?: number}} Room a rectangle that a label or control occupies, and how bad it is to cover it
 */

const JOIN_PX = 44; // like signs that are closer form a crowd
export const APART_PX = 36; // between the centres of two signs
const SIGN_RADIUS = APART_PX / 2;
const MAX_PASSES = 4; // of joining crowds whose centres have come close
const STEP_PX = APART_PX + 4;
const PER_RING = 6; // places on the first ring; each further ring has so many more

/** @type {(a: Point, b: Point) => number} */
const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);

/**
 * Groups the signs of one family that are close together. A sign without a family stays alone.
 * Crowds and their members keep the order of the signs.
 * @template {Point & {family: string}} S
 * @param {S[]} signs
 * @returns {(Point & {members: S[]})[]}
 */
export function crowdsOf(signs) {
  let crowds = signs.map((sign) => ({ x: sign.x, y: sign.y, members: [sign] }));
  for (let pass = 0, before = Infinity; pass < MAX_PASSES && crowds.length < before; pass++) {
    before = crowds.length;
    crowds = joinOnce(crowds);
  }
  const order = new Map(signs.map((sign, i) => [sign, i]));
  for (const { members } of crowds) members.sort((a, b) => Number(order.get(a)) - Number(order.get(b)));
  return crowds;
}

/**
 * @template {Point & {family: string}} S
 * @param {(Point & {members: S[]})[]} crowds
 */
function joinOnce(crowds) {
  /** @type {Map<string, typeof crowds>} */
  const cells = new Map();
  const kept = crowds.filter((crowd) => {
    const { family } = crowd.members[0];
    if (!family) return true;
    const cell = (/** @type {number} */ dx, /** @type {number} */ dy) => `${family} ${Math.floor(crowd.x / JOIN_PX) + dx} ${Math.floor(crowd.y / JOIN_PX) + dy}`;
    const near = [-1, 0, 1].flatMap((dx) => [-1, 0, 1].flatMap((dy) => cells.get(cell(dx, dy)) ?? []));
    const [host] = near.filter((other) => distance(other, crowd) < JOIN_PX).sort((a, b) => distance(a, crowd) - distance(b, crowd)); // not by cell, or panning would regroup them
    if (host) host.members.push(...crowd.members);
    else cells.set(cell(0, 0), [...cells.get(cell(0, 0)) ?? [], crowd]);
    return !host;
  });
  const mean = (/** @type {S[]} */ members, /** @type {'x' | 'y'} */ axis) => members.reduce((sum, m) => sum + m[axis], 0) / members.length;
  return kept.map(({ members }) => ({ x: mean(members, 'x'), y: mean(members, 'y'), members }));
}

/**
 * Returns the place nearest to `at` where a sign is within the view, and covers neither one of the
 * `taken` places nor a blocked rectangle. It prefers the left, since labels prefer the right. If there
 * is no such place within so many `rings` of signs, the sign stays.
 * @type {(at: Point, taken: Point[], blocked: Room[], view: {width: number, height: number}, rings: number) => Point}
 */
export function freePlace(at, taken, blocked, view, rings) {
  const touches = (/** @type {Point} */ p, /** @type {Room} */ r) => p.x > r.x - SIGN_RADIUS && p.x < r.x + r.w + SIGN_RADIUS && p.y > r.y - SIGN_RADIUS && p.y < r.y + r.h + SIGN_RADIUS;
  const isFree = (/** @type {Point} */ p) => taken.every((other) => distance(p, other) >= APART_PX) && !blocked.some((room) => touches(p, room));
  const inView = (/** @type {Point} */ p) => Math.min(p.x, p.y, view.width - p.x, view.height - p.y) >= SIGN_RADIUS;
  if (isFree(at)) return at;
  for (let ring = 1; ring <= rings; ring++) {
    const around = Array.from({ length: ring * PER_RING }, (_, i) => (2 * Math.PI * i) / (ring * PER_RING))
      .map((angle) => ({ x: at.x - Math.cos(angle) * ring * STEP_PX, y: at.y + Math.sin(angle) * ring * STEP_PX }));
    const found = around.sort((a, b) => a.x - b.x).find((p) => inView(p) && isFree(p));
    if (found) return found;
  }
  return at;
}

/**
 * Returns the words that all names begin with, such as "Blue" of Blue-1 and Blue-7, or ''.
 * @param {string[]} names
 */
export function commonName([first, ...rest]) {
  const ends = [...first.matchAll(/[\s._-]+|(?<=\p{L})(?=\d)/gu)].reverse();
  const shared = ends.find((end) => rest.every((name) => name.startsWith(first.slice(0, end.index + end[0].length))));
  return first.slice(0, shared?.index ?? 0);
}
