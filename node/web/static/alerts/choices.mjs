// @ts-check
// How this device alerts. It is kept in the browser, since it is about the device and says nothing of its user.

const KEY = 'outrider.alerts';

/** The first of each holds until another is chosen. */
export const CHOICES = { signal: ['tone', 'vibration', 'none'], preview: ['name', 'nothing', 'text'] };

/** @type {Record<string, string>} for a browser that stores nothing */
let held = {};

/** @param {keyof typeof CHOICES} what */
export function chosen(what) {
  try {
    held = { ...held, ...JSON.parse(localStorage.getItem(KEY) ?? '{}') };
  } catch { /* what was chosen on this page holds */ }
  return CHOICES[what].includes(held[what]) ? held[what] : CHOICES[what][0];
}

/**
 * @param {keyof typeof CHOICES} what
 * @param {string} value
 */
export function choose(what, value) {
  held[what] = value;
  try {
    localStorage.setItem(KEY, JSON.stringify(held));
  } catch { /* it lasts until the page is closed */ }
}
