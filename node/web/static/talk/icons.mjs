// @ts-check
// The icons that only talk/ needs, in the style of lib/icons.mjs.
import { svg } from '../lib/dom.mjs';
import { icon as common } from '../lib/icons.mjs';

/** @type {Record<string, string>} */
const PATHS = {
  forward: 'M15 7l5 5-5 5M20 12H10a6 6 0 0 0-6 6v1',
  bin: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13M10 11v5M14 11v5',
  calendar: 'M4 6h16v14H4zM4 10h16M8 3v4M16 3v4',
  select: 'M4 4h16v16H4zM8 12l3 3 5-6',
  unread: 'M13 5H4v16l5-4h11v-6M18.500 8a2.500 2.500 0 1 0 0-5 2.500 2.500 0 0 0 0 5z',
  link: 'M10 14l4-4M11 7l1.500-1.500a4.200 4.200 0 0 1 6 6L17 13M13 17l-1.500 1.500a4.200 4.200 0 0 1-6-6L7 11',
  info: 'M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18zM12 11v5.500M12 7.500h.01',
  edit: 'M4 20l1-5L16 4l4 4L9 19zM13.500 6.500l4 4',
};

/** @param {string} name */
export function icon(name) {
  const el = common(name);
  if (PATHS[name]) el.replaceChildren(svg('path', { d: PATHS[name] }));
  return el;
}
