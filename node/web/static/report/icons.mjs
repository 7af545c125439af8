// @ts-check
// The icons of reports, and their signs on the map.
import { svg } from '../lib/dom.mjs';

const PATHS = new Map([
  ['SOS', 'M12 3.500L2.500 20h19zM12 10v4.500M12 17.300h.01'],
  ['MEDEVAC', 'M9 3h6v6h6v6h-6v6H9v-6H3V9h6z'],
  ['SALUTE', 'M12 2l10 10-10 10L2 12zM12 12h.01'],
  ['SITREP', 'M5 21V4h15v10H5'],
  ['aloud', 'M4 9v6h4l5 4V5L8 9zM16.500 9a4 4 0 0 1 0 6M19 6a8 8 0 0 1 0 12'],
]);
const SHEET = 'M5 3h14v18H5zM9 8h6M9 12h6M9 16h3';

/** Returns a form's icon, or the general one. */
export const reportIcon = (name = '') => svg('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: PATHS.get(name) ?? SHEET }));

/**
 * Returns the map sign of a CASEVAC or a report, centred on (0, 0), and null for anything else.
 * @param {{type?: string, object?: {report?: unknown}}} thing
 */
export function reportSign({ type, object }) {
  if (type === 'b-r-f-h-c') return [svg('circle', { class: 'mark-alarm mark-medevac', r: 14 }), svg('path', { class: 'mark-alarm-sign', d: 'M0-7V7M-7 0H7' })];
  return object?.report ? svg('path', { class: 'mark-report', d: SHEET, transform: 'scale(1.3) translate(-12 -12)' }) : null;
}
