// @ts-check
// Reads the outer structure of picture files, and decodes nothing: what a file is, how
// large, and the same picture without what else it tells.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/** @typedef {{name: string | number, all: Bytes, body: Bytes}} Part */

const ascii = (/** @type {Bytes} */ b, /** @type {number} */ at, /** @type {number} */ n) => String.fromCharCode(...b.subarray(at, at + n));

/** A number of n bytes; NaN beyond the end. */
function number(/** @type {Bytes} */ b, /** @type {number} */ at, /** @type {number} */ n, little = false) {
  let v = 0;
  for (let i = 0; i < n; i++) v = v * 256 + b[little ? at + n - 1 - i : at + i];
  return v;
}

const [APP0, APP1, APP2, APP14, APP15, SCAN, END, COMMENT] = [0xe0, 0xe1, 0xe2, 0xee, 0xef, 0xda, 0xd9, 0xfe];
const MOST_PARTS = 20000;
const MOST_SCANS = 100; // each is a pass over the whole picture

/**
 * The segments of a JPEG up to its end mark (ITU-T T.81, annex B), a scan with its data.
 * @param {Bytes} b
 * @returns {Part[] | null}
 */
function segments(b) {
  if (number(b, 0, 3) !== 0xffd8ff) return null;
  const out = [];
  for (let at = 2; b[at] === 0xff && out.length < MOST_PARTS;) {
    const name = b[at + 1];
    if (name === END) return out;
    if (name === 0xff) { // fill
      at++;
      continue;
    }
    let end = at + 2 + number(b, at + 2, 2);
    if (!(end >= at + 4 && end <= b.length)) return null;
    const body = b.subarray(at + 4, end);
    while (name === SCAN && (end = b.indexOf(0xff, end)) >= 0 && (b[end + 1] === 0 || (b[end + 1] & 0xf8) === 0xd0)) end += 2;
    if (end < 0) return null;
    out.push({ name, all: b.subarray(at, end), body });
    at = end;
  }
  return null;
}

/**
 * The chunks of a PNG up to its last.
 * @param {Bytes} b
 * @returns {Part[] | null}
 */
function chunks(b) {
  if (ascii(b, 0, 8) !== '\x89PNG\r\n\x1a\n') return null;
  const out = [];
  for (let at = 8; out.length < MOST_PARTS;) {
    const [end, name] = [at + 12 + number(b, at, 4), ascii(b, at + 4, 4)];
    if (!(end <= b.length)) return null;
    out.push({ name, all: b.subarray(at, end), body: b.subarray(at + 8, end - 4) });
    if (name === 'IEND') return out;
    at = end;
  }
  return null;
}

const isFrame = (/** @type {Part} */ p) => (Number(p.name) & 0xf0) === 0xc0 && ![0xc4, 0xc8, 0xcc].includes(Number(p.name));

/**
 * What a file is by its bytes, whatever its sender calls it. Null for all but whole JPEG and PNG, WebP and GIF.
 * @param {Bytes} b
 * @returns {{type: string, pixels: number} | null}
 */
export function inspect(b) {
  const sized = (/** @type {string} */ type, /** @type {number} */ pixels) => (pixels > 0 ? { type: `image/${type}`, pixels } : null);
  const jpeg = segments(b);
  if (jpeg) {
    const frames = jpeg.filter(isFrame);
    return frames.length === 1 && jpeg.filter((p) => p.name === SCAN).length <= MOST_SCANS ? sized('jpeg', number(frames[0].body, 1, 2) * number(frames[0].body, 3, 2)) : null;
  }
  if (chunks(b)?.[0].name === 'IHDR') return sized('png', number(b, 16, 4) * number(b, 20, 4));
  if (/^GIF8[79]a$/.test(ascii(b, 0, 6))) return sized('gif', number(b, 6, 2, true) * number(b, 8, 2, true));
  if (ascii(b, 0, 4) !== 'RIFF' || ascii(b, 8, 7) !== 'WEBPVP8') return null;
  if (b[15] === 0x58) return sized('webp', (number(b, 24, 3, true) + 1) * (number(b, 27, 3, true) + 1)); // extended
  const lossless = number(b, 21, 4, true);
  return sized('webp', b[15] === 0x4c ? (lossless % 0x4000 + 1) * (Math.floor(lossless / 0x4000) % 0x4000 + 1) : (number(b, 26, 2, true) % 0x4000) * (number(b, 28, 2, true) % 0x4000));
}

const [ORIENTATION, PLACE] = [0x0112, 0x8825]; // tags of Exif

/** The short value of a tag in the first directory of Exif data; null without the tag. */
function tag(/** @type {Bytes | undefined} */ tiff, /** @type {number} */ wanted) {
  if (!tiff) return null;
  const little = tiff[0] === 0x49;
  const first = number(tiff, 4, 4, little);
  for (let i = 0; i < number(tiff, first, 2, little); i++) {
    if (number(tiff, first + 2 + 12 * i, 2, little) === wanted) return number(tiff, first + 10 + 12 * i, 2, little);
  }
  return null;
}

const exifOf = (/** @type {Part[]} */ parts) => parts.find((p) => p.name === APP1 && ascii(p.body, 0, 6) === 'Exif\0\0')?.body.subarray(6) ?? parts.find((p) => p.name === 'eXIf')?.body;

/** Whether a photo says in its Exif data where it was taken. */
export const hasPlace = (/** @type {Bytes} */ b) => tag(exifOf(segments(b) ?? chunks(b) ?? []), PLACE) !== null;

const PNG_PICTURE = ['IHDR', 'PLTE', 'tRNS', 'gAMA', 'cHRM', 'sRGB', 'iCCP', 'cICP', 'sBIT', 'IDAT', 'IEND'];

/** Of the segments for applications only those stay that say what the colours mean. */
const isPicture = (/** @type {Part} */ p) => (p.name === APP2 && ascii(p.body, 0, 12) === 'ICC_PROFILE\0') || (p.name === APP14 && p.body.length === 12 && ascii(p.body, 0, 5) === 'Adobe') ||
  (p.name !== COMMENT && !(Number(p.name) >= APP0 && Number(p.name) <= APP15));

/**
 * The same pixels without place, time, camera, comments, thumbnails and whatever
 * follows the picture, such as a phone's film. Which side is up stays. Null for a file
 * that cannot be cleaned so.
 * @param {Bytes} b
 * @returns {Bytes[] | null}
 */
export function stripped(b) {
  const png = chunks(b);
  if (png) return (tag(exifOf(png), ORIENTATION) ?? 1) === 1 ? [b.subarray(0, 8), ...png.filter((p) => PNG_PICTURE.includes(String(p.name))).map((p) => p.all)] : null;
  const jpeg = segments(b);
  if (!jpeg) return null;
  const up = tag(exifOf(jpeg), ORIENTATION) ?? 1;
  const turn = up > 1 && up <= 8 ? [0xff, APP1, 0, 34, ...new TextEncoder().encode('Exif\0\0MM\0*'), 0, 0, 0, 8, 0, 1, 1, 0x12, 0, 3, 0, 0, 0, 1, 0, up, 0, 0, 0, 0, 0, 0] : [];
  return [Uint8Array.of(0xff, 0xd8, ...turn), ...jpeg.filter(isPicture).map((p) => p.all), Uint8Array.of(0xff, END)];
}
