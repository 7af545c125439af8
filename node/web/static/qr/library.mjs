// @ts-check
// Wraps the QR code library. Its encoder and decoder are each fetched on first use.

const WRITER = '/v/qr-0.7.2/index.js';
const READER = '/v/qr-0.7.2/decode.js';

/**
 * Encodes text as the rows of a QR code, in which 1 is a dark module.
 * @param {string} text
 * @returns {Promise<string[]>}
 */
export async function rowsOf(text) {
  /** @type {boolean[][]} */
  const rows = (await import(WRITER)).encodeQR(text, 'raw', { ecc: 'medium', border: 1 });
  return rows.slice(1, -1).map((row) => row.slice(1, -1).map(Number).join(''));
}

/**
 * Returns a function that decodes the QR code in an image, within a time limit in milliseconds.
 * That function returns '' if it finds no code.
 */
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
