// @ts-check
// The message that a draft answers. The window of the chat may have moved away from it.
import * as api from '../lib/api.mjs';
import { held, listen } from '../model.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * Keeps one message true, wherever it stands.
 * @param {() => void} changed
 */
export function answered(changed) {
  let id = '';
  /** @type {Message | null} */
  let m = null;
  const ask = async () => {
    const asked = id;
    const got = await api.message(asked).catch((e) => (e.status === 404 ? null : m));
    if (asked !== id) return;
    m = got;
    changed();
  };
  const leave = listen((type, data) => {
    if (id && (data.id === id || data.deleted === id || data.emptied || type === 'reset')) ask();
  });
  return {
    /** @param {string} wanted */
    get(wanted = '') {
      const here = held(wanted);
      if (id !== (id = wanted)) {
        m = null;
        if (id && !here) ask();
      }
      return m = here ?? m;
    },
    leave,
  };
}
