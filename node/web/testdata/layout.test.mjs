import assert from 'node:assert/strict';
import test from 'node:test';
import { byHops, edgesOf, places } from '../static/admin/layout.mjs';

const node = (id, ...neighbours) => ({ id, self: id === 'a', report: { neighbours } });
const nodes = [node('c', 'b', 'c', 'revoked'), node('b', 'a', 'c'), node('a', 'b'), { id: 'silent' }];

test('nodes are arranged by hops', () => {
  const edges = edgesOf(nodes, ['b']);
  assert.equal(edges.length, 2);
  assert.deepEqual(byHops(nodes, edges), { levels: [['a'], ['b'], ['c']], apart: ['silent'] });
});

test('an old report does not join a node that is out of reach', () => {
  assert.deepEqual(byHops(nodes, edgesOf(nodes, [])).levels, [['a']]);
});

test('a crowded level wraps', () => {
  assert.deepEqual([...places([['a'], ['b', 'c', 'd'], []], 2).values()].map((p) => [p.row, p.x]), [[0, 0.5], [1, 0.25], [1, 0.75], [2, 0.5]]);
});
