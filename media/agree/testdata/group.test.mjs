// The keys of many pages, with the pages in one process and a clock that is set by hand.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BOX, GroupKeys } from '../../../node/web/static/call/group.mjs';

const WORDS = Uint8Array.from('north ridge', (c) => c.charCodeAt(0));

/** Pages with a transport between them that counts, keeps and may lose boxes. */
class Net {
  pages = new Map();
  now = 0;
  posts = [];
  moving = [];
  lose = () => false;

  constructor(t) { t.after(() => this.pages.forEach((p) => p.close())); }

  async add(id, { speaks = true, context = new Uint8Array(16) } = {}) {
    const send = (posts) => posts.forEach((p) => {
      this.posts.push({ from: id, ...p });
      if (!this.lose(p)) this.moving.push(this.pages.get(p.to)?.receive(id, p.box));
    });
    const page = await GroupKeys.make({ context, user: `user ${id}`, speaks, send, clock: () => this.now });
    page.member = { id, user: page.user, key: page.key, speaks };
    this.pages.set(id, page);
    return page;
  }

  async meet(...pages) {
    pages.forEach((p) => p.members(pages.map((q) => q.member)));
    await this.calm();
  }

  async calm() { while (this.moving.length > 0) await Promise.all(this.moving.splice(0)); }

  async say(page, how) {
    this.now += 250;
    const frame = await page.seal(WORDS, how);
    await this.calm();
    return frame;
  }

  /** Lets a page that is speaking do what it has to. */
  async settle(page) {
    this.now += 250;
    await page.prepare();
    await this.calm();
  }
}

const hears = async (page, from, frame, how) => assert.deepEqual(await page.open(from, frame, how), WORDS);
const deaf = (page, from, frame, code, how) => assert.rejects(page.open(from, frame, how), { code });
const three = async (net) => [await net.add('a'), await net.add('b'), await net.add('c')];

test('all hear who speaks, once, and the silent hand out nothing', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  await net.meet(a, b, c);
  assert.equal(net.posts.length, 0);
  const frame = await net.say(a);
  assert.equal(frame.length, WORDS.length + 17);
  assert.deepEqual(net.posts.map((p) => [p.from, p.box.length]), [['a', BOX], ['a', BOX]]);
  await deaf(b, 'a', frame, 'forged', { lane: 1 });
  await deaf(b, 'a', frame, 'forged', { metadata: Uint8Array.of(1) });
  await deaf(b, 'c', frame, 'unknown_key');
  await hears(b, 'a', frame);
  await hears(c, 'a', frame);
  await net.calm(); // b has asked, and was handed the key again
  await deaf(b, 'a', frame, 'replay');
  await net.meet(b, c);
  await net.meet(a, b, c);
  await deaf(b, 'a', frame, 'replay');
});

test('who joins opens nothing earlier, and the others need no box', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  await net.meet(a, b);
  const before = await net.say(a);
  await net.meet(a, b, c);
  await net.settle(a);
  const after = await net.say(a);
  assert.deepEqual(net.posts.map((p) => p.to), ['b', 'c']);
  await hears(b, 'a', after);
  await hears(b, 'a', before);
  await hears(c, 'a', after);
  await deaf(c, 'a', before, 'unknown_key');
  await net.calm();
  await deaf(c, 'a', before, 'unknown_key');
});

test('who joins during a hold opens it from its start, over a change of keys', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  await net.meet(a, b);
  const earlier = await net.say(a);
  await a.hold();
  const spurt = [await net.say(a), await net.say(a)];
  await net.meet(a);
  await net.settle(a);
  for (let i = 0; i < 4; i++) spurt.push(await net.say(a));
  await net.meet(a, c);
  await net.settle(a);
  for (const frame of spurt) await hears(c, 'a', frame);
  await deaf(c, 'a', earlier, 'unknown_key');
  await deaf(b, 'a', spurt.at(-1), 'unknown_key');
});

test('who has left opens nothing after half a second, or after a silence', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  await net.meet(a, b, c);
  await net.say(a);
  await net.say(c);
  const late = await net.say(a);
  await net.meet(a, b);
  await net.settle(a);
  net.now += 250;
  const frame = await net.say(a);
  await hears(b, 'a', frame);
  await deaf(c, 'a', frame, 'unknown_key');
  await net.calm(); // c has asked
  await deaf(c, 'a', frame, 'unknown_key');
  net.now += 5000;
  await deaf(b, 'a', late, 'unknown_key');
  await b.receive('a', net.posts[0].box);
  await deaf(b, 'a', late, 'unknown_key'); // a box that is played again brings no old key back
  await net.meet(a);
  await deaf(b, 'a', await net.say(a), 'unknown_key');
});

test('a lost box is asked for, and a frame can wait for it', async (t) => {
  const net = new Net(t);
  const [a, b] = await three(net);
  await net.meet(a, b);
  net.lose = () => net.posts.length === 1;
  await hears(b, 'a', await net.say(a), { waitMs: 60000 });
  assert.deepEqual(net.posts.map((p) => p.box.length), [BOX, 1, BOX]);
});

test('boxes open for their page alone, in their call, under their sender\'s name', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  const elsewhere = await net.add('e', { context: new Uint8Array(16).fill(1) });
  const copy = { member: { id: 'm', user: 'user m', key: a.key }, members() {} };
  const none = { member: { id: 'n', user: 'user n', key: new Uint8Array(65) }, members() {} };
  await net.meet(a, b, c, elsewhere, copy, none);
  net.lose = (p) => p.to === 'c';
  const frame = await net.say(a);
  const { box } = net.posts.find((p) => p.to === 'b');
  await c.receive('a', box);
  await b.receive('m', box);
  await a.receive('b', box);
  for (let n = 0; n < 70; n++) await c.receive('a', crypto.getRandomValues(new Uint8Array(n)));
  for (const [page, from] of [[c, 'a'], [b, 'm'], [a, 'b'], [elsewhere, 'a']]) await deaf(page, from, frame, 'unknown_key');
  for (let n = 0; n < 300; n++) await assert.rejects(b.open('a', crypto.getRandomValues(new Uint8Array(n % 40))), /^Error: sframe/);
  await hears(b, 'a', frame);
});

test('the code shows a swapped key, a swapped name and a page too many', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  await net.meet(a, b);
  const code = await a.code();
  assert.match(code, /^(\d{5} ){4}\d{5}$/);
  assert.equal(await b.code(), code);
  for (const list of [[{ ...a.member, key: c.key }], [{ ...a.member, user: 'user c' }], [a.member, c.member]]) {
    b.members(list);
    assert.notEqual(await b.code(), code);
  }
});

test('keys go on after hundreds have come and gone', async (t) => {
  const net = new Net(t);
  const [a, b, c] = await three(net);
  const all = [a.member, b.member];
  await net.meet(a, b);
  for (let i = 0; i < 280; i++) {
    all.push({ id: `x${i}`, user: `x${i}`, key: c.key });
    if (i > 265) all.splice(2, 1);
    a.members(all);
    await net.settle(a);
    const frame = await net.say(a);
    if (i % 50 === 0 || i > 250) await hears(b, 'a', frame);
  }
});

test('one speaks to 500, and many who leave share one new key', async (t) => {
  const net = new Net(t);
  const a = await net.add('a');
  const all = await Promise.all(Array.from({ length: 500 }, (_, i) => net.add(`l${i}`, { speaks: false })));
  const list = [a, ...all].map((p) => p.member);
  all.forEach((p) => p.members([a.member]));
  a.members(list);
  const frame = await net.say(a);
  await Promise.all(all.map((p) => hears(p, 'a', frame)));
  assert.equal(net.posts.length, 500);
  assert.equal(await all[7].code(), await a.code());
  await assert.rejects(all[0].seal(WORDS));
  for (let gone = 1; gone <= 22; gone++) {
    a.members(list.slice(0, -gone));
    await net.settle(a);
    await net.say(a);
  }
  assert.ok(net.posts.length > 900 && net.posts.length < 1000, `${net.posts.length} boxes`);
  const later = await net.say(a);
  await hears(all[0], 'a', later);
  await deaf(all[499], 'a', later, 'unknown_key');
});
