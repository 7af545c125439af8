// @ts-check
// Draws a QR code as SVG.
import { svg } from '../lib/dom.mjs';

const QUIET_ZONE = 4; // modules of empty border that a reader needs

/**
 * @param {string[]} rows one string per row, in which 1 is a dark module
 * @param {string} label
 * @param {string} id
 */
export function drawCode(rows, label, id) {
  const side = rows.length + 2 * QUIET_ZONE;
  const d = rows.flatMap((row, y) => [...row.matchAll(/1+/g)].map((m) => `M${m.index + QUIET_ZONE} ${y + QUIET_ZONE}h${m[0].length}v1h-${m[0].length}z`)).join('');
  return svg('svg', { id, class: 'qr', viewBox: `0 0 ${side} ${side}`, width: 260, height: 260, role: 'img', 'aria-label': label, 'shape-rendering': 'crispEdges' },
    svg('rect', { width: side, height: side, fill: '#fff' }), svg('path', { d, fill: '#000' }));
}
