// @ts-check
// Writes and reads a push-to-talk transmission as a file that any player accepts: Opus in Ogg (RFC
// 7845, RFC 3533).

/** Bytes of each frame: 60 ms at 6 kb/s. */
export const FRAME_BYTES = 45;
export const RATE = 48000;
export const FRAME_SAMPLES = 2880;
export const MOST_FRAMES = 1000;

const PAGE_FRAMES = 100;
const PAGE_HEADER_BYTES = 27; // before the segment table
const [FIRST_PAGE, LAST_PAGE] = [2, 4];

const ascii = (/** @type {string} */ s) => Array.from(s, (c) => c.charCodeAt(0));

const CRC = Uint32Array.from({ length: 256 }, (_, i) => {
  let r = i << 24;
  for (let bit = 0; bit < 8; bit++) r = r < 0 ? (r << 1) ^ 0x04c11db7 : r << 1;
  return r;
});

/** @param {Uint8Array[]} packets each below 255 bytes @param {number} number @param {number} samples so far @param {number} flags */
function page(packets, number, samples, flags) {
  const out = Uint8Array.from([...ascii('OggS'), 0, flags, ...new Uint8Array(20), packets.length, ...packets.map((p) => p.length), ...packets.flatMap((p) => [...p])]);
  const view = new DataView(out.buffer);
  view.setUint32(6, samples, true);
  view.setUint32(14, 1, true); // stream serial number
  view.setUint32(18, number, true);
  view.setUint32(22, out.reduce((sum, b) => (sum << 8) ^ CRC[(sum >>> 24) ^ b], 0), true);
  return out;
}

/**
 * Returns the Ogg pages of a file that holds the given Opus frames.
 * @param {Uint8Array[]} frames
 */
export function write(frames) {
  const pages = [
    page([Uint8Array.from([...ascii('OpusHead'), 1, 1, 0x38, 0x01, 0x80, 0xbb, 0, 0, 0, 0, 0])], 0, 0, FIRST_PAGE), // mono, 312 samples skipped, 48 kHz
    page([Uint8Array.from([...ascii('OpusTags'), ...new Uint8Array(8)])], 1, 0, 0),
  ];
  for (let at = 0; at < frames.length; at += PAGE_FRAMES) {
    const end = Math.min(at + PAGE_FRAMES, frames.length);
    pages.push(page(frames.slice(at, end), pages.length, end * FRAME_SAMPLES, end === frames.length ? LAST_PAGE : 0));
  }
  return pages;
}

/**
 * Returns the frames of a file that write() has made, or null for any other file.
 * @param {Uint8Array} file
 */
export function read(file) {
  const packets = [];
  for (let at = 0; at < file.length;) {
    if (ascii('OggS').some((c, i) => file[at + i] !== c) || at + PAGE_HEADER_BYTES > file.length) return null;
    const sizes = file.subarray(at + PAGE_HEADER_BYTES, at + PAGE_HEADER_BYTES + file[at + PAGE_HEADER_BYTES - 1]);
    at += PAGE_HEADER_BYTES + sizes.length;
    for (const size of sizes) {
      packets.push(file.subarray(at, at + size));
      at += size;
    }
    if (at > file.length || packets.length > MOST_FRAMES + 2) return null;
  }
  const frames = packets.slice(2);
  return frames.length > 0 && frames.every((f) => f.length === FRAME_BYTES) ? frames : null;
}
