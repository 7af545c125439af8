// @ts-check
// Tracks the message that a draft replies to, which may lie outside the chat's loaded window.
import * as api from '../lib/api.mjs';
import { held, listen } from '../model.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * Returns a tracker for one message. Its get(id) returns the message if it is known. Otherwise get
 * returns null, fetches the message and calls onChange(). Events keep the message up to date until
 * the tracker's leave() is called.
 * @param {() => void} onChange
 */
export function answered(onChange) {
  let id = '';
  /** @type {Message | null} */
  let m = null;
  const load = async () => {
    const requestedId = id;
    const got = await api.message(requestedId).catch((e) => (e.status === 404 ? null : m));
    if (requestedId !== id) return;
    m = got;
    onChange();
  };
  const leave = listen((type, data) => {
    if (id && (data.id === id || data.deleted === id || data.emptied || type === 'reset')) load();
  });
  return {
    /** @param {string} wanted */
    get(wanted = '') {
      const loaded = held(wanted);
      if (id !== wanted) {
        id = wanted;
        m = null;
        if (id && !loaded) load();
      }
      m = loaded ?? m;
      return m;
    },
    leave,
  };
}
