// @ts-check
// The picture of the whole mesh, with this node at the top.
import { h, svg } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { fit, lineBox } from '../lib/measure.mjs';
import { label } from '../lib/text.mjs';
import { byHops, edgesOf, places } from './layout.mjs';
import { problems } from './nodes.mjs';
import { quiet } from './parts.mjs';

/** @typedef {import('./nodes.mjs').ListedNode} ListedNode */

const SHOWN = 40;
const [COLUMN, ROW, RADIUS, GAP] = [84, 96, 17, 4]; // px
const CAPTION = { size: 14, weight: 400 }; // as in admin.css

/** @param {ListedNode[]} nodes @param {string[]} inReach @param {(n: ListedNode) => void} open */
export function meshPicture(nodes, inReach, open) {
  const columns = innerWidth < 560 ? 4 : 6;
  const width = columns * COLUMN;
  const edges = edgesOf(nodes, inReach);
  const { levels, apart } = byHops(nodes, edges);
  const shown = [...levels.flat(), ...apart].slice(0, SHOWN);
  const placed = places([...levels, apart].map((ids) => ids.filter((id) => shown.includes(id))), columns);
  const at = new Map([...placed].map(([id, p]) => [id, { x: p.x * width, y: p.row * ROW + RADIUS + 8, room: p.room * width }]));
  const caption = lineBox(CAPTION);
  const captionEnd = RADIUS + GAP + caption.height; // below the centre of a node
  const height = Math.max(0, ...[...at.values()].map((p) => p.y)) + captionEnd + GAP;

  const line = (/** @type {import('./layout.mjs').Edge} */ e) => {
    const [a, b] = [at.get(e.from), at.get(e.to)];
    if (!a || !b) return null;
    const [upper, lower] = a.y < b.y ? [a, b] : [b, a];
    const arch = `M${a.x} ${a.y}Q${(a.x + b.x) / 2} ${a.y - Math.min(ROW * 0.7, Math.abs(a.x - b.x) / 3)} ${b.x} ${b.y}`; // over the nodes between them
    return svg('path', { class: e.live ? 'wire live' : 'wire reported', d: a.y === b.y ? arch : `M${upper.x} ${upper.y + captionEnd + GAP}L${lower.x} ${lower.y}` });
  };
  const mark = (/** @type {ListedNode} */ n) => {
    const p = at.get(n.id);
    const troubled = problems(n).some((found) => found.tone === 'bad'); // most nodes have some warning
    return p && svg('g', { class: ['station', n.self && 'self', apart.includes(n.id) && 'apart', troubled && 'troubled'].filter(Boolean).join(' '), transform: `translate(${p.x} ${p.y})`, onclick: () => open(n) },
      svg('title', label(n.name)), svg('circle', { r: RADIUS }), troubled ? svg('text', { class: 'sign', y: 6 }, '!') : null,
      svg('text', { class: 'caption', y: RADIUS + GAP + caption.baseline }, fit(label(n.name), p.room - GAP, CAPTION)));
  };
  const legend = (/** @type {string} */ words, /** @type {SVGElement} */ sample) => h('li', svg('svg', { width: 22, height: 16, 'aria-hidden': 'true' }, sample), words);
  const dot = (/** @type {string} */ kind) => svg('g', { class: `station ${kind}` }, svg('circle', { cx: 11, cy: 8, r: 6 }));
  return [
    svg('svg', { id: 'mesh-picture', viewBox: `0 0 ${width} ${height}`, width, role: 'img', 'aria-label': t('admin.mesh.paths', { some: nodes.length - apart.length, all: nodes.length }) }, edges.map(line), nodes.map(mark)),
    nodes.length > SHOWN ? quiet(t('admin.mesh.nearest', { some: SHOWN, all: nodes.length })) : null,
    h('ul', { class: 'legend quiet' }, legend(t('admin.here'), dot('self')),
      ['live', 'reported'].map((kind) => legend(t(`admin.mesh.${kind}`), svg('path', { class: `wire ${kind}`, d: 'M0 8h22' }))), legend(t('admin.mesh.apart'), dot('apart'))),
  ];
}
