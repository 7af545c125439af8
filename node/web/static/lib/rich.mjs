// @ts-check
// Marks in a text: **bold**, *italic* or _italic_, ~~struck~~, code between backticks, blocks of it, and quotes.
// A message stays plain text, which a TAK client, a terminal and an archive show as typed.
import { h } from './dom.mjs';
import { numberRuns } from './text.mjs';

/** @type {Record<string, string>} */
const TAGS = { '**': 'strong', '*': 'em', _: 'em', '~~': 's', '\x60': 'code' };
const BLOCK = /(^\x60{3}\w*\n)([^]{1,16000}?)(\n\x60{3}$)|(^> .*(?:\n>(?: .*|$))*\n?)/gmu;
// Marks count at the edges of words only: 3*4*5, a_b_c and addresses stay as they are. Spans are bounded, so that marks without an end cost little.
const SPAN = /(?<![^\s("'])(\*\*|~~|[*_\x60])(?![\s*_~]\1|\1)(\S(?:.{0,500}?\S)??)\1(?![^\s.,;:!?)"'])/gu;

/** Marks stay visible, because they may be content: a password, or a code to dial. */
const mark = (/** @type {string} */ sign) => h('span', { class: 'markup' }, sign);

const ordered = (/** @type {string} */ words, /** @type {string} */ whole) => numberRuns(words, (/** @type {string} */ run) => h('bdi', { dir: 'ltr' }, run), whole).filter(Boolean);

/**
 * @param {string} words
 * @param {RegExp} pattern
 * @param {(found: string[]) => any} made
 * @param {(between: string) => any} rest
 */
function parted(words, pattern, made, rest) {
  const out = [];
  let at = 0;
  for (const found of words.matchAll(pattern)) {
    out.push(rest(words.slice(at, found.index)), made(found));
    at = found.index + found[0].length;
  }
  return [...out, rest(words.slice(at))];
}

/** @returns {any} */
function spans(/** @type {string} */ words, /** @type {string} */ whole, depth = 0) {
  const made = (/** @type {string[]} */ [, sign, inner]) => h(TAGS[sign], mark(sign), sign === '\x60' || depth === 2 ? ordered(inner, whole) : spans(inner, whole, depth + 1), mark(sign));
  return parted(words, SPAN, made, (plain) => ordered(plain, whole));
}

/** The children that show a text. A quote keeps its sign: "> 5 trucks" must not read "5 trucks". */
export function rich(/** @type {string} */ words) {
  const made = (/** @type {string[]} */ [, open, code, close, quote]) => (quote ? h('span', { class: 'quoted' }, spans(quote, words)) : h('code', { class: 'block' }, mark(open), ordered(code, words), mark(close)));
  return parted(words, BLOCK, made, (between) => spans(between, words));
}
