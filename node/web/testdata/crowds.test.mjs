import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unmarked } from '../static/lib/markup.mjs';
import { APART_PX, commonName, crowdsOf, freePlace } from '../static/map/crowds.mjs';

const VIEW = { width: 390, height: 600 };

function generator(seed) {
  let x = seed;
  return (limit) => {
    x = (x * 48271) % 2147483647;
    return x % limit;
  };
}

test('a crowd loses no sign, mixes no families and keeps the order', () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = generator(seed);
    const signs = Array.from({ length: 150 }, (_, id) => ({ id, x: random(VIEW.width), y: random(120), family: ['', 'people', 'people', 'hostile'][random(4)] }));
    const crowds = crowdsOf(signs);
    const ascending = (ids) => ids.toSorted((a, b) => a - b);
    assert.deepEqual(ascending(crowds.flatMap((c) => c.members.map((m) => m.id))), signs.map((s) => s.id), `seed ${seed}`);
    assert.ok(crowds.length < signs.length, `seed ${seed}: nothing was joined`);
    for (const { members } of crowds) {
      assert.equal(new Set(members.map((m) => m.family)).size, 1, `seed ${seed}`);
      assert.ok(members[0].family || members.length === 1, `seed ${seed}: a sign without a family was joined`);
      assert.deepEqual(members.map((m) => m.id), ascending(members.map((m) => m.id)), `seed ${seed}`);
    }
  }
});

test('eight emergencies at one place are all visible, even under the buttons', () => {
  const buttons = { x: 324, y: 8, w: 58, h: 226 };
  for (let seed = 1; seed <= 200; seed++) {
    const random = generator(seed * 7919);
    const at = { x: 16 + random(VIEW.width - 32), y: 16 + random(VIEW.height - 32) };
    const taken = [];
    for (let i = 0; i < 8; i++) {
      const p = freePlace(at, taken, [buttons], VIEW, 8);
      const where = `sign ${i} of those at ${at.x}, ${at.y}`;
      assert.ok(taken.every((other) => Math.hypot(other.x - p.x, other.y - p.y) >= APART_PX), `${where} covers another`);
      assert.ok(p.x < buttons.x || p.y > buttons.y + buttons.h, `${where} is under the buttons`);
      taken.push(p);
    }
  }
});

test('a crowd is called what its names have in common', () => {
  assert.equal(commonName(['Blue-1', 'Blue-17']), 'Blue');
  assert.equal(commonName(['Red 2-1', 'Red 2-4']), 'Red 2');
  assert.equal(commonName(['bravo1', 'bravo2']), 'bravo');
  assert.equal(commonName(['Ann', 'Anna']), '');
  assert.equal(commonName(['Blue-1', 'Bluebird-2']), '');
});

test('a preview drops the markup, and nothing that is content', () => {
  assert.equal(unmarked('Meet at **RV1**, *the _old_ ford*, code `*a*`'), 'Meet at RV1, the old ford, code *a*');
  for (const kept of ['dial *100*', '3*4*5 a_b_c', 'go ~~north~~ south']) assert.equal(unmarked(kept), kept);
});
