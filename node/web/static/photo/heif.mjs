// @ts-check
// Removes the metadata of a HEIC or AVIF that the browser cannot decode. The result is
// byte for byte that of node/photo/heif.go, which explains the format.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/** @typedef {{name: string, all: Bytes, body: Bytes}} Box */

const MOST = 20000; // boxes in a box, and extents
const FREE = new TextEncoder().encode('free');
const PROPERTIES = 'hvcC av1C ispe pixi colr pasp clap irot imir iscl auxC rloc clli mdcv cclv amve reve ndwt a1op a1lx lsel';

const word = (/** @type {Bytes} */ b, /** @type {number} */ at) => String.fromCharCode(...b.subarray(at, at + 4));
const endOf = (/** @type {Bytes} */ part) => part.byteOffset + part.length;
const bodies = (/** @type {Box[]} */ list, /** @type {string} */ name) => list.filter((box) => box.name === name).map((box) => box.body);

function need(/** @type {unknown} */ holds) {
  if (!holds) throw new RangeError('malformed HEIF');
}

/** Returns a function that reads the next big-endian number. */
function fields(/** @type {Bytes} */ b, at = 0) {
  return (/** @type {number} */ width) => {
    at += width;
    need(at <= b.length);
    return b.subarray(at - width, at).reduce((n, byte) => n * 256 + byte, 0);
  };
}

function boxes(/** @type {Bytes} */ b, mayHaveTrailer = false) {
  /** @type {Box[]} */
  const out = [];
  let rest = b;
  while (rest.length >= 8 && out.length < MOST) {
    const short = fields(rest)(4);
    const [head, size] = short === 1 && rest.length >= 16 ? [16, fields(rest, 8)(8)] : [8, short || rest.length];
    if (size < head || size > rest.length) break;
    out.push({ name: word(rest, 4), all: rest.subarray(0, size), body: rest.subarray(head, size) });
    rest = rest.subarray(size);
  }
  need(mayHaveTrailer || rest.length < 8);
  return out;
}

function keepOnly(/** @type {Box[]} */ list, /** @type {string} */ names) {
  for (const box of list.filter(({ name }) => !names.split(' ').includes(name))) {
    box.all.set(FREE, 4);
    box.body.fill(0);
  }
  return list;
}

/** Returns the types of the items that are pictures, by their numbers. */
function cleanItems(/** @type {Bytes} */ iinf) {
  /** @type {Map<number, string>} */
  const pictures = new Map();
  for (const { name, body } of boxes(iinf.subarray(iinf[0] ? 8 : 6))) {
    const width = body[0] > 2 ? 4 : 2;
    const kind = word(body, 6 + width);
    need(name === 'infe' && body[0] >= 2 && kind.length === 4);
    if (/hvc1|av01|grid|iden|iovl|tmap/.test(kind)) pictures.set(fields(body, 4)(width), kind);
    else body.set(FREE, 6 + width);
    body.fill(0, 10 + width);
  }
  return pictures;
}

/** Returns where each extent of a picture starts and ends, the last one first. */
function locate(/** @type {Bytes} */ iloc, /** @type {number} */ idat, /** @type {Map<number, string>} */ pictures) {
  const next = fields(iloc, 4);
  const [width, extended, widths] = [iloc[0] > 1 ? 4 : 2, Math.min(iloc[0], 1), next(2)];
  const out = [];
  for (let items = next(width), total = 0; items > 0; items--) {
    const [id, method, elsewhere, base, extents] = [width, 2 * extended, 2, widths >> 4 & 15, 2].map(next);
    total += extents;
    need(total <= MOST);
    for (let i = 0; i < extents; i++) {
      const [, offset, length] = [(widths & 15) * extended, widths >> 12, widths >> 8 & 15].map(next);
      if (!pictures.has(id)) continue;
      need(method <= 1 && !elsewhere && length);
      const at = method * idat + base + offset;
      out.push({ at, end: at + length });
    }
  }
  return out.sort((a, b) => b.at - a.at);
}

function only(/** @type {Box[]} */ list, /** @type {string} */ name) {
  const found = bodies(list, name);
  need(found.length === 1);
  return found[0];
}

function clean(/** @type {Bytes} */ file) {
  const top = keepOnly(boxes(file, true).slice(1), 'meta mdat');
  const meta = keepOnly(boxes(only(top, 'meta').subarray(4)), 'hdlr dinf pitm iloc iref grpl idat iinf iprp');
  for (const hdlr of bodies(meta, 'hdlr')) hdlr.fill(0, 12);
  keepOnly(boxes(only(keepOnly(boxes(only(meta, 'iprp')), 'ipco ipma'), 'ipco')), PROPERTIES);
  const [pictures, pitm, idat] = [cleanItems(only(meta, 'iinf')), only(meta, 'pitm'), bodies(meta, 'idat')];
  const keep = locate(only(meta, 'iloc'), idat[0]?.byteOffset ?? file.length, pictures);
  need(keep.length && pictures.has(fields(pitm, 4)(pitm[0] ? 4 : 2)) && /hvc1|av01/.test([...pictures.values()].join()) && !bodies(top, 'moov').length);
  const data = [...bodies(top, 'mdat'), ...idat].sort((a, b) => a.byteOffset - b.byteOffset);
  for (const body of data) {
    let at = body.byteOffset;
    for (let k = keep.at(-1); k && k.at >= body.byteOffset && k.end <= endOf(body); k = keep.at(-1)) {
      file.fill(0, at, k.at);
      at = Math.max(at, k.end);
      keep.pop();
    }
    file.fill(0, at, endOf(body));
  }
  need(!keep.length);
  return file.subarray(0, Math.max(endOf(only(top, 'meta')), ...data.map(endOf)));
}

/**
 * @param {Bytes} b
 * @returns {Bytes[] | null} null for a file that cannot be cleaned
 */
export function strippedHEIF(b) {
  try {
    return /^ftyp(hei[cx]|mif[12]|avif)/.test(word(b, 4) + word(b, 8)) ? [clean(new Uint8Array(b))] : null;
  } catch (e) {
    if (e instanceof RangeError) return null;
    throw e;
  }
}
