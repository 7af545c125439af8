// @ts-check
// A voice note is an audio file whose name gives its length: voice-12s.webm. Policies therefore
// treat it as a file, and every node version and ATAK accept it as a file. The name of a note that
// was spoken on a push-to-talk channel also has the ID of its spurt (transmission):
// voice-12s-0123456789abcdef.ogg.

export const MOST_SECONDS = 300;

const USUAL_BPS = 12000; // 10 s are about 15 kB

/** The bit rates of Opus on paths below a rate. 6 kb/s is its lowest, and still intelligible. */
const SLOW_PATHS = [{ below: 32_000, bps: 6000 }, { below: 200_000, bps: 8000 }];

/**
 * Returns the bit rate at which to record a voice note.
 * @param {string} format the recorder's MIME type; only Opus works at lower rates
 * @param {number} pathBps the rate of the path to its readers, or 0 if it is fast or unknown
 */
export function bitRateFor(format, pathBps) {
  if (!pathBps || !format.includes('opus')) return USUAL_BPS;
  return SLOW_PATHS.find((path) => pathBps < path.below)?.bps ?? USUAL_BPS;
}

/** @type {Record<string, string>} */
const EXTENSIONS = { 'audio/webm': 'webm', 'audio/ogg': 'ogg', 'audio/mp4': 'm4a' };

/**
 * Returns a voice note's length in seconds, or null for any other file.
 * @param {string} name
 * @param {string} type
 */
export function lengthOf(name, type) {
  const found = Object.hasOwn(EXTENSIONS, type) && /^voice-(\d{1,4})s(-[\da-f]{16})?\.\w+$/.exec(name);
  return found ? Number(found[1]) : null;
}

/** Returns the ID of the spurt that a voice note records, or ''. */
export const spurtOf = (/** @type {string} */ name) => /^voice-\d{1,4}s-([\da-f]{16})\.ogg$/.exec(name)?.[1] ?? '';

/**
 * Returns a voice note file.
 * @param {BlobPart[]} parts
 * @param {string} format the recorder's MIME type
 * @param {number} seconds
 * @param {string} [spurt]
 */
export function noteOf(parts, format, seconds, spurt) {
  const [type] = format.split(';');
  return new File(parts, `voice-${Math.max(1, Math.round(seconds))}s${spurt ? `-${spurt}` : ''}.${EXTENSIONS[type]}`, { type });
}

/** Formats seconds as m:ss. */
export const minutes = (/** @type {number} */ s) => `${Math.floor(s / 60)}:${String(Math.floor(s % 60)).padStart(2, '0')}`;
