// @ts-check
// Recognises the markup of messages: **bold**, *italic* or _italic_, ~~strikethrough~~, code between
// backticks, code blocks and quotes.

export const BLOCK = /(^\x60{3}\w*\n)([^]{1,16000}?)(\n\x60{3}$)|(^> .*(?:\n>(?: .*|$))*\n?)/gmu;
// Markup counts only at word boundaries, so 3*4*5, a_b_c and addresses stay as they are. So does a
// dial code such as *100*, since italics do not begin with a digit or #. Spans have a maximum
// length, so that unclosed markup is cheap to match.
export const SPAN = /(?<![^\s("'])(\*\*|~~|[*_](?![\d#])|\x60)(?![\s*_~]\1|\1)(\S(?:.{0,500}?\S)??)\1(?![^\s.,;:!?)"'])/gu;
export const MAX_DEPTH = 2; // of spans within spans

/**
 * Returns a text without the characters of its spans, for one-line previews. Strikethrough keeps
 * them, or the preview would say what the text takes back.
 * @returns {string}
 */
export function unmarked(/** @type {string} */ words, depth = 0) {
  return words.replace(SPAN, (span, characters, inner) => {
    if (characters === '~~') return span;
    return characters === '\x60' || depth === MAX_DEPTH ? inner : unmarked(inner, depth + 1);
  });
}
