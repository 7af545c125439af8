// @ts-check
// This device's alert preferences. They are kept in local storage, because they describe the device
// and reveal nothing about the user.

const KEY = 'outrider.alerts';

/** The allowed values of each preference. The first is the default. */
export const CHOICES = { signal: ['tone', 'vibration', 'none'], preview: ['name', 'nothing', 'text'] };

/**
 * In-memory copy, for browsers without storage.
 * @type {Record<string, string>}
 */
let preferences = {};

/** @param {keyof typeof CHOICES} name */
export function chosen(name) {
  try {
    preferences = { ...preferences, ...JSON.parse(localStorage.getItem(KEY) ?? '{}') };
  } catch { /* use the in-memory copy */ }
  return CHOICES[name].includes(preferences[name]) ? preferences[name] : CHOICES[name][0];
}

/**
 * @param {keyof typeof CHOICES} name
 * @param {string} value
 */
export function choose(name, value) {
  preferences[name] = value;
  try {
    localStorage.setItem(KEY, JSON.stringify(preferences));
  } catch { /* the choice lasts until the page is closed */ }
}
