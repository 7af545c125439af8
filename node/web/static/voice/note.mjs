// @ts-check
// A voice note is a file of sound whose name tells its length: voice-12s.webm. So policy
// counts it as a file, and every version of the node and ATAK take it as one. One that was
// spoken on a push-to-talk net names its spurt too: voice-12s-0123456789abcdef.ogg.

export const MOST_SECONDS = 300;

/** @type {Record<string, string>} */
const ENDINGS = { 'audio/webm': 'webm', 'audio/ogg': 'ogg', 'audio/mp4': 'm4a' };

/**
 * The seconds of a voice note; null for another file.
 * @param {string} name
 * @param {string} type
 */
export function lengthOf(name, type) {
  const found = Object.hasOwn(ENDINGS, type) && /^voice-(\d{1,4})s(-[\da-f]{16})?\.\w+$/.exec(name);
  return found ? Number(found[1]) : null;
}

/** The spurt that a voice note repeats, or ''. */
export const spurtOf = (/** @type {string} */ name) => /^voice-\d{1,4}s-([\da-f]{16})\.ogg$/.exec(name)?.[1] ?? '';

/**
 * @param {BlobPart[]} parts
 * @param {string} format as the recorder names it
 * @param {number} seconds
 * @param {string} [spurt]
 */
export function noteOf(parts, format, seconds, spurt) {
  const [type] = format.split(';');
  return new File(parts, `voice-${Math.max(1, Math.round(seconds))}s${spurt ? `-${spurt}` : ''}.${ENDINGS[type]}`, { type });
}

export const minutes = (/** @type {number} */ s) => `${Math.floor(s / 60)}:${String(Math.floor(s % 60)).padStart(2, '0')}`;
