// @ts-check
// Loads keep/, the outbox and browser storage, which is fetched right after the login.
import { onDemand } from './parts.mjs';

/** @typedef {typeof import('../keep/keep.mjs')} Keep */

/**
 * The module, once it has loaded.
 * @type {Keep | null}
 */
export let keep = null;

const load = onDemand('../keep/keep.mjs');

/** @returns {Promise<Keep>} */
export const keepModules = async () => {
  const module = await load();
  keep = module;
  return module;
};
