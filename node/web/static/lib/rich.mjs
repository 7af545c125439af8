// @ts-check
// Renders the markup in messages. The message itself stays plain text, which TAK clients, terminals
// and archives show as typed.
import { h } from './dom.mjs';
import { BLOCK, MAX_DEPTH, SPAN } from './markup.mjs';
import { numberRuns } from './text.mjs';

/** @type {Record<string, string>} */
const TAGS = { '**': 'strong', '*': 'em', _: 'em', '~~': 's', '\x60': 'code' };

/** Delimiters are hidden, and the element's text is still the message as typed. */
const delimiter = (/** @type {string} */ characters) => h('span', { class: 'markup', hidden: true }, characters);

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
  const renderMatch = (/** @type {string[]} */ [, characters, inner]) => h(TAGS[characters], delimiter(characters), characters === '\x60' || depth === MAX_DEPTH ? isolateNumbers(inner, fullText) : spans(inner, fullText, depth + 1), delimiter(characters));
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
