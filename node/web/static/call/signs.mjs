// @ts-check
// Conference icons, in the style of lib/icons.mjs, and buttons that show them.
import { h, svg } from '../lib/dom.mjs';

const MICROPHONE = 'M12 15a3 3 0 0 0 3-3V6a3 3 0 0 0-6 0v6a3 3 0 0 0 3 3zM5.5 11.5a6.5 6.5 0 0 0 13 0M12 18v3';
const CAMERA = 'M3 7h12v10H3zM15 11l6-3.5v9L15 13';

/** @type {Record<string, string>} */
const PATHS = {
  microphone: MICROPHONE,
  microphone_off: `${MICROPHONE}M4 3l16 18`,
  camera: CAMERA,
  camera_off: `${CAMERA}M3 3l16 18`,
  flip: 'M4 10a8.2 8.2 0 0 1 15-2M19 3v5h-5M20 14a8.2 8.2 0 0 1-15 2M5 21v-5h5M12 12h.01',
  screen: 'M3 4h18v12H3zM8 20h8M12 16v4M12 13V8M9.5 10L12 7.5l2.5 2.5',
  hand: 'M8 13V5.5a1.5 1.5 0 0 1 3 0V11V4a1.5 1.5 0 0 1 3 0v7V5.5a1.5 1.5 0 0 1 3 0V12V9a1.5 1.5 0 0 1 3 0v5a7 7 0 0 1-12.5 4.3L4 13.5a1.5 1.5 0 0 1 2.4-1.8L8 13.5',
  leave: 'M2.5 13.5c5-5.3 14-5.3 19 0l-2.5 3-3.5-1.5v-2.7a11 11 0 0 0-7 0V15L5 16.5z',
  enter: 'M14 4h5v16h-5M9.5 7.5L14 12l-4.5 4.5M14 12H4',
  broadcast: 'M12 12a2 2 0 1 0 0-4 2 2 0 0 0 0 4zM12 12v9M8 14a5.7 5.7 0 0 1 0-8M16 6a5.7 5.7 0 0 1 0 8M5 17A9.9 9.9 0 0 1 5 3M19 3a9.9 9.9 0 0 1 0 14',
  grid: 'M4 4h7v7H4zM13 4h7v7h-7zM4 13h7v7H4zM13 13h7v7h-7z',
  voice: 'M5 10v4M9.5 6v12M14.5 8v8M19 11v2',
  invite: 'M10 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7zM3.5 20c.5-4 3-6 6.5-6s6 2 6.5 6M19 8v6M16 11h6',
};

/**
 * Returns a conference icon.
 * @param {string} name
 * @param {string} [label] the accessible name; without it, screen readers skip the icon
 */
export function glyph(name, label) {
  return svg('svg', { class: `icon sign-${name}`, viewBox: '0 0 24 24', focusable: 'false', ...(label ? { role: 'img', 'aria-label': label } : { 'aria-hidden': 'true' }) }, svg('path', { d: PATHS[name] }));
}

/**
 * Returns a button. The option `sign` names an icon, and `kind` is an extra CSS class.
 * @param {string} label @param {() => unknown} onclick @param {{sign?: string, kind?: string} & Record<string, unknown>} [how]
 */
export function key(label, onclick, { sign, kind = '', ...attributes } = {}) {
  return h('button', { type: 'button', class: `button ${kind}`.trim(), onclick, ...attributes }, sign ? glyph(sign) : null, h('span', label));
}
