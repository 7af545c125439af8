// @ts-check
// A report in a few words, for the top bar.
import { t } from '../lib/i18n.mjs';
import { between } from '../lib/position.mjs';
import { metresText } from '../place/metres.mjs';
import { ownPlace } from '../place/own.mjs';
import { headline } from './state.mjs';

const COMPASS_POINTS = 8;
const STEP_M = 10; // a smaller difference is GPS noise

/** Returns words such as ", 200 m NE", or '' without a current own position. @param {any} report that of a message, or a Row */
export function wayTo(report) {
  const point = report.point ?? (report.symbol && [report.symbol.lat, report.symbol.lon]);
  const own = ownPlace();
  if (!point || !own || own.old) return '';
  const { metres, bearing } = between(own.lat, own.lon, point[0], point[1]);
  const direction = t('position.compass').split(' ')[Math.round((bearing / 360) * COMPASS_POINTS) % COMPASS_POINTS];
  return `, ${metresText(Math.round(metres / STEP_M) * STEP_M)}\u00a0${direction}`;
}

/** Returns words such as "MEDEVAC, 1 urgent, 200 m NE". @param {any} report */
export const brief = (report) => headline(report) + wayTo(report);
