// @ts-check
// Distances as every screen writes them.
import { number } from '../lib/i18n.mjs';

/** Returns "850 m" or "1.2 km". @param {number} m */
export function metresText(m) {
  return m < 1000 ? `${number(Math.round(m))}\u00a0m` : `${number(m / 1000, { maximumFractionDigits: m < 100000 ? 1 : 0 })}\u00a0km`;
}
