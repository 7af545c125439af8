// @ts-check
// Parses the container structure of image files without decoding any pixels: finds a file's type
// and pixel count, and strips its metadata.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/**
 * A JPEG segment or PNG chunk: its marker or name, all of its bytes, and its payload.
 * @typedef {{name: string | number, all: Bytes, body: Bytes}} Part
 */

const ascii = (/** @type {Bytes} */ b, /** @type {number} */ at, /** @type {number} */ n) => String.fromCharCode(...b.subarray(at, at + n));

/** Reads an unsigned integer of n bytes. Returns NaN past the end. */
function readUint(/** @type {Bytes} */ b, /** @type {number} */ at, /** @type {number} */ n, littleEndian = false) {
  let v = 0;
  for (let i = 0; i < n; i++) v = v * 256 + b[littleEndian ? at + n - 1 - i : at + i];
  return v;
}

const [APP0, APP1, APP2, APP14, APP15, SCAN, END, COMMENT] = [0xe0, 0xe1, 0xe2, 0xee, 0xef, 0xda, 0xd9, 0xfe];
const MAX_PARTS = 20000;
const MAX_SCANS = 100; // each is a pass over the whole picture

/**
 * Splits a JPEG into its segments up to the end marker (ITU-T T.81, annex B). A scan includes its
 * entropy-coded data. Returns null if the file is invalid.
 * @param {Bytes} b
 * @returns {Part[] | null}
 */
function jpegSegments(b) {
  if (readUint(b, 0, 3) !== 0xffd8ff) return null;
  const out = [];
  for (let at = 2; b[at] === 0xff && out.length < MAX_PARTS;) {
    const name = b[at + 1];
    if (name === END) return out;
    if (name === 0xff) { // fill byte
      at++;
      continue;
    }
    let end = at + 2 + readUint(b, at + 2, 2);
    if (!(end >= at + 4 && end <= b.length)) return null;
    const body = b.subarray(at + 4, end);
    while (name === SCAN) { // skip to the next marker that is neither a stuffed byte nor a restart
      end = b.indexOf(0xff, end);
      if (!(end >= 0 && (b[end + 1] === 0 || (b[end + 1] & 0xf8) === 0xd0))) break;
      end += 2;
    }
    if (end < 0) return null;
    out.push({ name, all: b.subarray(at, end), body });
    at = end;
  }
  return null;
}

/**
 * Splits a PNG into its chunks up to IEND. Returns null if the file is invalid.
 * @param {Bytes} b
 * @returns {Part[] | null}
 */
function pngChunks(b) {
  if (ascii(b, 0, 8) !== '\x89PNG\r\n\x1a\n') return null;
  const out = [];
  for (let at = 8; out.length < MAX_PARTS;) {
    const end = at + 12 + readUint(b, at, 4);
    const name = ascii(b, at + 4, 4);
    if (!(end <= b.length)) return null;
    out.push({ name, all: b.subarray(at, end), body: b.subarray(at + 8, end - 4) });
    if (name === 'IEND') return out;
    at = end;
  }
  return null;
}

const isFrame = (/** @type {Part} */ p) => (Number(p.name) & 0xf0) === 0xc0 && ![0xc4, 0xc8, 0xcc].includes(Number(p.name));

/**
 * Identifies an image by its bytes, whatever type its sender claims. Returns null unless it is a
 * complete JPEG or PNG, a WebP or a GIF.
 * @param {Bytes} b
 * @returns {{type: string, pixels: number} | null}
 */
export function inspect(b) {
  const sized = (/** @type {string} */ type, /** @type {number} */ pixels) => (pixels > 0 ? { type: `image/${type}`, pixels } : null);
  const jpeg = jpegSegments(b);
  if (jpeg) {
    const frames = jpeg.filter(isFrame);
    return frames.length === 1 && jpeg.filter((p) => p.name === SCAN).length <= MAX_SCANS ? sized('jpeg', readUint(frames[0].body, 1, 2) * readUint(frames[0].body, 3, 2)) : null;
  }
  if (pngChunks(b)?.[0].name === 'IHDR') return sized('png', readUint(b, 16, 4) * readUint(b, 20, 4));
  if (/^GIF8[79]a$/.test(ascii(b, 0, 6))) return sized('gif', readUint(b, 6, 2, true) * readUint(b, 8, 2, true));
  if (ascii(b, 0, 4) !== 'RIFF' || ascii(b, 8, 7) !== 'WEBPVP8') return null;
  if (b[15] === 0x58) return sized('webp', (readUint(b, 24, 3, true) + 1) * (readUint(b, 27, 3, true) + 1)); // extended
  const lossless = readUint(b, 21, 4, true);
  return sized('webp', b[15] === 0x4c ? (lossless % 0x4000 + 1) * (Math.floor(lossless / 0x4000) % 0x4000 + 1) : (readUint(b, 26, 2, true) % 0x4000) * (readUint(b, 28, 2, true) % 0x4000));
}

const [ORIENTATION, GPS_INFO] = [0x0112, 0x8825]; // Exif tags

/** Returns the 16-bit value of a tag in the first Exif directory, or null if the tag is absent. */
function exifTag(/** @type {Bytes | undefined} */ tiff, /** @type {number} */ wanted) {
  if (!tiff) return null;
  const littleEndian = tiff[0] === 0x49;
  const first = readUint(tiff, 4, 4, littleEndian);
  for (let i = 0; i < readUint(tiff, first, 2, littleEndian); i++) {
    if (readUint(tiff, first + 2 + 12 * i, 2, littleEndian) === wanted) return readUint(tiff, first + 10 + 12 * i, 2, littleEndian);
  }
  return null;
}

const exifOf = (/** @type {Part[]} */ parts) => parts.find((p) => p.name === APP1 && ascii(p.body, 0, 6) === 'Exif\0\0')?.body.subarray(6) ?? parts.find((p) => p.name === 'eXIf')?.body;

/** Reports whether a photo's Exif data includes a GPS position. */
export const hasPlace = (/** @type {Bytes} */ b) => exifTag(exifOf(jpegSegments(b) ?? pngChunks(b) ?? []), GPS_INFO) !== null;

const PNG_IMAGE_CHUNKS = ['IHDR', 'PLTE', 'tRNS', 'gAMA', 'cHRM', 'sRGB', 'iCCP', 'cICP', 'sBIT', 'IDAT', 'IEND'];

/**
 * Reports whether a JPEG segment is kept. Comments are dropped, and so are application segments
 * except those that define the colours.
 */
const isImageSegment = (/** @type {Part} */ p) => (p.name === APP2 && ascii(p.body, 0, 12) === 'ICC_PROFILE\0') || (p.name === APP14 && p.body.length === 12 && ascii(p.body, 0, 5) === 'Adobe') ||
  (p.name !== COMMENT && !(Number(p.name) >= APP0 && Number(p.name) <= APP15));

/**
 * Returns the same image without its position, time, camera, comments, thumbnails or trailing data,
 * such as a phone's motion clip. The orientation is kept. Returns null for a file that cannot be
 * cleaned this way.
 * @param {Bytes} b
 * @returns {Bytes[] | null}
 */
export function stripped(b) {
  const png = pngChunks(b);
  if (png) return (exifTag(exifOf(png), ORIENTATION) ?? 1) === 1 ? [b.subarray(0, 8), ...png.filter((p) => PNG_IMAGE_CHUNKS.includes(String(p.name))).map((p) => p.all)] : null;
  const jpeg = jpegSegments(b);
  if (!jpeg) return null;
  const orientation = exifTag(exifOf(jpeg), ORIENTATION) ?? 1;
  const orientationSegment = orientation > 1 && orientation <= 8 ? [0xff, APP1, 0, 34, ...new TextEncoder().encode('Exif\0\0MM\0*'), 0, 0, 0, 8, 0, 1, 1, 0x12, 0, 3, 0, 0, 0, 1, 0, orientation, 0, 0, 0, 0, 0, 0] : [];
  return [Uint8Array.of(0xff, 0xd8, ...orientationSegment), ...jpeg.filter(isImageSegment).map((p) => p.all), Uint8Array.of(0xff, END)];
}
