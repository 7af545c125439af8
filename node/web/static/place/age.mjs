// @ts-check
// Whether a position is current. Chat, map and list all ask here.

const LIVE_MS = 5 * 60000; // if the sender did not say how long it holds
const ONCE_MS = 15 * 60000;
const EMERGENCY_MS = 6 * 60000; // the node renews one at rest every five

/** @type {(m: any, now: number) => 'live' | 'lost' | 'ended' | 'recent' | 'old'} */
export function freshness({ location: l, sent }, now) {
  const stale = (Date.parse(l.stale_at) || Date.parse(l.time ?? sent) + (l.live ? LIVE_MS : ONCE_MS)) <= now;
  if (!l.live) return stale ? 'old' : 'recent';
  return Date.parse(l.live_until) <= now ? 'ended' : stale ? 'lost' : 'live';
}

/** An emergency without a position is at 0, 0, as in TAK. @param {any} o */
export const isUnplaced = (o) => o.kind === 'emergency' && o.points?.[0]?.[0] === 0 && o.points[0][1] === 0;

/** Whether an emergency's position was old when it was sent, or has not been renewed. @type {(o: any, now: number) => boolean} */
export const hasOldFix = (o, now) => now - Date.parse(o.fix_time) > EMERGENCY_MS || Date.parse(o.changed) - Date.parse(o.fix_time) > 60000;
