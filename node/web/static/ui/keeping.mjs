// @ts-check
// The way to keep/, which is fetched right after the login.
import { onDemand } from './parts.mjs';

/** @typedef {typeof import('../keep/keep.mjs')} Keep */

/** @type {Keep | null} once it is here */
export let keep = null;

const load = onDemand('../keep/keep.mjs');

/** @returns {Promise<Keep>} */
export const keepModules = async () => (keep = await load());
