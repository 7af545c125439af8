// @ts-check
// Keeps a list that the node derives current, by loading it again after each event that may change it.
import { call } from '../lib/api.mjs';
import { listen, on, state } from '../model.mjs';

const GATHER_MS = 300;
const RETRY_MS = 5000;

/**
 * @typedef {object} Source
 * @property {() => string} path
 * @property {(type: string, data: any) => boolean} affects whether an event of the node may change the list
 * @property {(response: any) => void} apply
 * @property {() => number} nextChange the milliseconds until the list may change without an event
 */

/** Makes one request at a time. `soon` loads the list again, and `stop` ends the loading. @param {Source} source */
export function keepLoaded({ path, affects, apply, nextChange }) {
  let timer = 0;
  let busy = false; // a request is running or about to start
  let stale = false;
  let stopped = false;
  const soon = () => {
    stale = true;
    if (busy || stopped) return;
    busy = true;
    clearTimeout(timer);
    timer = setTimeout(load, GATHER_MS);
  };
  const load = async () => {
    stale = false;
    const user = state.me?.id;
    const response = await call('GET', path(), { quiet: true }).catch((error) => ({ error }));
    if (stopped) return;
    busy = false;
    if (!response.error && state.me?.id === user) apply(response);
    const temporary = response.error?.code === 'unreachable' || response.error?.status >= 429;
    const pause = temporary ? RETRY_MS : nextChange();
    if (stale || response.partial) soon();
    else if (pause < Infinity) timer = setTimeout(soon, pause);
  };
  const stops = [
    listen((type, data) => { if (affects(type, data)) soon(); }),
    on('conversations', () => { if (state.connection === 'polling') soon(); }),
  ];
  soon();
  return {
    soon,
    stop() {
      stopped = true;
      clearTimeout(timer);
      stops.forEach((end) => end());
    },
  };
}
