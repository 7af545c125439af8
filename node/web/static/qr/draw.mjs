// @ts-check
// A QR code on the screen.
import { svg } from '../lib/dom.mjs';

const QUIET = 4; // modules of empty border that a reader needs

/**
 * @param {string[]} rows 1 is dark
 * @param {string} label
 * @param {string} id
 */
export function drawCode(rows, label, id) {
  const side = rows.length + 2 * QUIET;
  const d = rows.flatMap((row, y) => [...row.matchAll(/1+/g)].map((m) => `M${m.index + QUIET} ${y + QUIET}h${m[0].length}v1h-${m[0].length}z`)).join('');
  return svg('svg', { id, class: 'qr', viewBox: `0 0 ${side} ${side}`, width: 260, height: 260, role: 'img', 'aria-label': label, 'shape-rendering': 'crispEdges' },
    svg('rect', { width: side, height: side, fill: '#fff' }), svg('path', { d, fill: '#000' }));
}
