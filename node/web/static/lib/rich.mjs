// @ts-check
// Renders markup in messages: **bold**, *italic* or _italic_, ~~strikethrough~~, code between
// backticks, code blocks and quotes. The message itself stays plain text, which TAK clients,
// terminals and archives show as typed.
import { h } from './dom.mjs';
import { numberRuns } from './text.mjs';

/** @type {Record<string, string>} */
const TAGS = { '**': 'strong', '*': 'em', _: 'em', '~~': 's', '\x60': 'code' };
const BLOCK = /(^\x60{3}\w*\n)([^]{1,16000}?)(\n\x60{3}$)|(^> .*(?:\n>(?: .*|$))*\n?)/gmu;
// Markup counts only at word boundaries, so 3*4*5, a_b_c and addresses stay as they are. Spans have
// a maximum length, so that unclosed markup is cheap to match.
const SPAN = /(?<![^\s("'])(\*\*|~~|[*_\x60])(?![\s*_~]\1|\1)(\S(?:.{0,500}?\S)??)\1(?![^\s.,;:!?)"'])/gu;

/** Delimiters stay visible, because they may be content, such as part of a password or a dial code. */
const delimiter = (/** @type {string} */ characters) => h('span', { class: 'markup' }, characters);

const isolateNumbers = (/** @type {string} */ words, /** @type {string} */ fullText) => numberRuns(words, (/** @type {string} */ run) => h('bdi', { dir: 'ltr' }, run), fullText).filter(Boolean);

/**
 * @param {string} words
 * @param {RegExp} pattern
 * @param {(found: string[]) => any} renderMatch
 * @param {(between: string) => any} renderBetween
 */
function splitByPattern(words, pattern, renderMatch, renderBetween) {
  const out = [];
  let at = 0;
  for (const match of words.matchAll(pattern)) {
    out.push(renderBetween(words.slice(at, match.index)), renderMatch(match));
    at = match.index + match[0].length;
  }
  return [...out, renderBetween(words.slice(at))];
}

/** @returns {any} */
function spans(/** @type {string} */ words, /** @type {string} */ fullText, depth = 0) {
  const renderMatch = (/** @type {string[]} */ [, characters, inner]) => h(TAGS[characters], delimiter(characters), characters === '\x60' || depth === 2 ? isolateNumbers(inner, fullText) : spans(inner, fullText, depth + 1), delimiter(characters));
  return splitByPattern(words, SPAN, renderMatch, (plain) => isolateNumbers(plain, fullText));
}

/**
 * Returns the DOM children that show a text. A quote keeps its ">", so that "> 5 trucks" does not
 * read as "5 trucks".
 */
export function rich(/** @type {string} */ words) {
  const renderMatch = (/** @type {string[]} */ [, open, code, close, quote]) => (quote ? h('span', { class: 'quoted' }, spans(quote, words)) : h('code', { class: 'block' }, delimiter(open), isolateNumbers(code, words), delimiter(close)));
  return splitByPattern(words, BLOCK, renderMatch, (between) => spans(between, words));
}
