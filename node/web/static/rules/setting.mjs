// @ts-check
// Reads the values of the user's policy options.
import { state } from '../model.mjs';

/**
 * Returns the user's value of a policy option, and the security group that sets it. Both are empty
 * if no policy does.
 * @param {string} name
 * @returns {{value: string, group: string}}
 */
export function setting(name) {
  const s = /** @type {any} */ (state.policy)?.switches?.settings?.[name];
  return { value: String(s?.value ?? ''), group: String(s?.group ?? '') };
}

/** @type {Record<string, number>} */
const UNITS = { B: 1, kB: 1e3, MB: 1e6, GB: 1e9, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, m: 60, h: 3600, d: 86400 };

/** Returns a policy limit in bytes or seconds, or Infinity if there is none. */
export function limit(/** @type {string} */ name) {
  const [, n, unit] = /^(\d+)(\w+)$/.exec(setting(name).value) ?? [];
  return Number(n) * UNITS[unit] || Infinity;
}
