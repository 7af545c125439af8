import assert from 'node:assert/strict';
import test from 'node:test';
import { numberRuns } from '../static/lib/text.mjs';
import { textBeside } from '../static/lib/typing.mjs';
import { scaled } from '../static/photo/shrink.mjs';

test('numbers keep their order in right-to-left text', () => {
  for (const want of ['الموقع [8457 4884]', 'נצ [32U PU 84570 48840].', 'عند [-12.5, 44.1] ثم [+49 170 555]', 'ב-5 דקות', 'grid 8457 4884']) {
    assert.equal(numberRuns(want.replace(/[[\]]/g, ''), (run) => `[${run}]`).join(''), want);
  }
});

test('pasted text is kept unless it only names the pasted files', () => {
  const files = [{ name: 'a b.png' }, { name: 'c.pdf' }];
  for (const text of ['fuel\t40\r\n', 'see c.pdf']) assert.equal(textBeside(text, files), text);
  for (const text of ['', 'a b.png\rc.pdf', 'file:///x/a%20b.png\n', 'D:\\x\\c.pdf']) assert.equal(textBeside(text, files), '');
});

test('photos are limited by area', () => {
  const medium = (width, height) => scaled({ width, height }, 1280 * 960);
  assert.deepEqual([medium(4000, 3000), medium(1080, 7200), medium(300, 2000)], [[1280, 960], [429, 2862], [300, 2000]]);
});
