import assert from 'node:assert/strict';
import test from 'node:test';
import { FRAME_BYTES, MOST_FRAMES, read, write } from '../../../node/web/static/ptt/ogg.mjs';

let seed = 1;
const below = (n) => (seed = (seed * 48271) % 0x7fffffff) % n;
const framesOf = (n) => Array.from({ length: n }, () => Uint8Array.from({ length: FRAME_BYTES }, () => below(256)));
const fileOf = (frames) => Uint8Array.from(Buffer.concat(write(frames)));

test('what is written is read', () => {
  for (const n of [1, 99, 100, 101, MOST_FRAMES]) {
    const frames = framesOf(n);
    assert.deepEqual(read(fileOf(frames)), frames);
  }
});

test('more than a spurt, or nothing, is refused', () => {
  assert.equal(read(fileOf(framesOf(MOST_FRAMES + 1))), null);
  assert.equal(read(fileOf([])), null);
  assert.equal(read(new Uint8Array(0)), null);
});

test('a damaged file gives whole frames or none', () => {
  const good = fileOf(framesOf(120));
  let refused = 0;
  for (let round = 0; round < 5000; round++) {
    const file = good.slice(0, below(4) ? good.length : below(good.length));
    for (let n = below(4); n > 0; n--) file[below(300)] = below(256);
    const frames = read(file);
    if (frames === null) refused++;
    else assert.ok(frames.length <= MOST_FRAMES && frames.every((f) => f.length === FRAME_BYTES));
  }
  assert.ok(refused > 1000 && refused < 5000);
});
