// @ts-check
import { state } from '../model.mjs';

/**
 * The value that a switch has for the user, and the group that gives it; both empty where no policy sets it.
 * @param {string} name
 * @returns {{value: string, group: string}}
 */
export function setting(name) {
  const s = /** @type {any} */ (state.policy)?.switches?.settings?.[name];
  return { value: String(s?.value ?? ''), group: String(s?.group ?? '') };
}

/** @type {Record<string, number>} */
const UNITS = { B: 1, kB: 1e3, MB: 1e6, GB: 1e9, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, m: 60, h: 3600, d: 86400 };

/** A limit in bytes or seconds; Infinity where there is none. */
export function limit(/** @type {string} */ name) {
  const [, n, unit] = /^(\d+)(\w+)$/.exec(setting(name).value) ?? [];
  return Number(n) * UNITS[unit] || Infinity;
}
