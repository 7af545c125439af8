// @ts-check
// A voice note is a file of sound whose name tells its length: voice-12s.webm. So policy
// counts it as a file, and every version of the node and ATAK take it as one.

export const MOST_SECONDS = 300;

/** @type {Record<string, string>} */
const ENDINGS = { 'audio/webm': 'webm', 'audio/ogg': 'ogg', 'audio/mp4': 'm4a' };

/**
 * The seconds of a voice note; null for another file.
 * @param {string} name
 * @param {string} type
 */
export function lengthOf(name, type) {
  const found = Object.hasOwn(ENDINGS, type) && /^voice-(\d{1,4})s\.\w+$/.exec(name);
  return found ? Number(found[1]) : null;
}

/**
 * @param {Blob[]} parts
 * @param {string} format as the recorder names it
 * @param {number} seconds
 */
export function noteOf(parts, format, seconds) {
  const [type] = format.split(';');
  return new File(parts, `voice-${Math.max(1, Math.round(seconds))}s.${ENDINGS[type]}`, { type });
}

export const minutes = (/** @type {number} */ s) => `${Math.floor(s / 60)}:${String(Math.floor(s % 60)).padStart(2, '0')}`;
