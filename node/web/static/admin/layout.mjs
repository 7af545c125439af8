// @ts-check
// Arranges the mesh in rows, by the number of hops from this node.

/** @typedef {{ id: string, self: boolean, report?: { neighbours?: string[] } }} MeshNode */
/** @typedef {{ from: string, to: string, live: boolean }} Edge */

/**
 * The links between nodes. For this node's own links, what it hears now overrides all reports.
 * @param {MeshNode[]} nodes
 * @param {string[]} inReach
 */
export function edgesOf(nodes, inReach) {
  const others = new Set(nodes.filter((n) => !n.self).map((n) => n.id));
  /** @type {Map<string, Edge>} */
  const edges = new Map();
  for (const n of nodes) {
    for (const to of n.self ? inReach : n.report?.neighbours ?? []) {
      if (others.has(to) && to !== n.id) edges.set([n.id, to].sort().join(), { from: n.id, to, live: n.self });
    }
  }
  return [...edges.values()];
}

/**
 * Node ids by their distance from this node, and those without a known path.
 * @param {MeshNode[]} nodes
 * @param {Edge[]} edges
 */
export function byHops(nodes, edges) {
  const apart = new Set(nodes.filter((n) => !n.self).map((n) => n.id));
  const beside = (/** @type {string} */ id) => edges.filter((e) => e.from === id || e.to === id).map((e) => (e.from === id ? e.to : e.from));
  const levels = [];
  for (let level = nodes.filter((n) => n.self).map((n) => n.id); level.length > 0; level = level.flatMap(beside).filter((id) => apart.delete(id))) levels.push(level);
  return { levels, apart: [...apart] };
}

/**
 * Gives each node a row, and an x from 0 to 1. A level with too many nodes takes several rows.
 * @param {string[][]} levels
 * @param {number} columns
 */
export function places(levels, columns) {
  const rows = levels.flatMap((level) => Array.from({ length: Math.ceil(level.length / columns) }, (_, i) => level.slice(i * columns, (i + 1) * columns)));
  return new Map(rows.flatMap((ids, row) => ids.map((id, i) => [id, { row, x: (i + 0.5) / ids.length, room: 1 / ids.length }])));
}
