// @ts-check
// The library that draws and reads QR codes. Each half is fetched when it is needed first.

const WRITER = '/v/qr-0.7.2/index.js';
const READER = '/v/qr-0.7.2/decode.js';

/**
 * A text as the rows of its code: 1 is dark.
 * @param {string} words
 * @returns {Promise<string[]>}
 */
export async function rowsOf(words) {
  /** @type {boolean[][]} */
  const rows = (await import(WRITER)).encodeQR(words, 'raw', { ecc: 'medium', border: 1 });
  return rows.slice(1, -1).map((row) => row.slice(1, -1).map(Number).join(''));
}

/** Gives a function that returns the text of the code in a picture, or ''. It tries for at most ms. */
export async function reader() {
  const { decodeQR } = await import(READER);
  return (/** @type {ImageData} */ picture, /** @type {number} */ ms) => {
    try {
      return String(decodeQR(picture, { effort: Infinity, timeLimit: ms }));
    } catch {
      return ''; // it throws when there is no code
    }
  };
}
