// @ts-check
// The screen wake lock. Browsers take it away from a hidden page, and when the battery is low.

const RETRY_MS = 10000;

/** @type {WakeLockSentinel | null} */
let held = null;
let wanted = false;
let asking = false;
let refusedAt = 0;

export const refused = () => refusedAt > 0;

/** Call it regularly, so that a lost lock is requested again. @param {boolean} on */
export async function keepAwake(on) {
  wanted = on;
  if (wanted && held?.released !== false && !asking && !document.hidden && Date.now() - refusedAt >= RETRY_MS) {
    asking = true;
    held = await navigator.wakeLock?.request('screen').catch(() => null) ?? null;
    refusedAt = held ? 0 : Date.now();
    asking = false;
  }
  if (wanted) return;
  held?.release().catch(() => {});
  held = null;
}
