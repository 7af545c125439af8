// @ts-check
// Message search. The node searches; the page shows an excerpt of each hit and links to the
// message.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom, messageLink } from '../lib/conversation.mjs';
import { shortTime, t } from '../lib/i18n.mjs';
import { unmarked } from '../lib/markup.mjs';
import { fold, snippet } from '../lib/text.mjs';
import { conversationIn, isOwn, listen } from '../model.mjs';
import { title } from '../ui/chats.mjs';
import { button, dialog, errorText, nameText } from '../ui/parts.mjs';
import { ask } from './calls.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */

const DEBOUNCE_MS = 200;
const PAGE_SIZE = 30;
const MAX_HITS = 600;
const MAX_QUERY_BYTES = 200; // the node's limit
const CONTEXT_CHARS = 24; // characters shown before the first hit
const EXCERPT_CHARS = 140;
const GRID_DIGITS = 6; // in a word with this many digits, the node ignores spaces

/**
 * Returns the part of a text around the first match, with all matches highlighted.
 * @param {string} text
 * @param {string[]} words the search words, already folded
 */
export function excerpt(text, words) {
  const chars = [...text];
  const folded = chars.map(fold);
  // For each code unit of the folded text, the index of the character that it comes from.
  const origin = folded.flatMap((f, i) => Array(f.length).fill(i));
  const whole = folded.join('');
  const hit = new Set();
  let first = chars.length;
  for (const word of words.filter(Boolean)) {
    const gap = word.replace(/\D/g, '').length >= GRID_DIGITS ? ' *' : '';
    for (const { 0: found, index: at } of whole.matchAll(new RegExp([...word].map((c) => c.replace(/[$()*+.?[\\\]^{|}]/, '\\$&')).join(gap), 'g'))) {
      first = Math.min(first, origin[at]);
      for (let i = origin[at]; i <= origin[at + found.length - 1] || folded[i] === ''; i++) hit.add(i);
    }
  }
  const from = first === chars.length || first <= 2 * CONTEXT_CHARS ? 0 : first - CONTEXT_CHARS;
  const end = Math.min(chars.length, from + EXCERPT_CHARS);
  /** @type {(string | HTMLElement)[]} */
  const parts = from ? ['…'] : [];
  for (let i = from, j = from; i < end; i = j) {
    while (j < end && hit.has(j) === hit.has(i)) j++;
    const piece = snippet(chars.slice(i, j).join(''), 8 * EXCERPT_CHARS);
    parts.push(hit.has(i) ? h('mark', piece) : piece);
  }
  return end < chars.length ? [...parts, '…'] : parts;
}

/**
 * Builds a list of search results. Call the result's find() with the query, and its leave() when
 * done.
 * @param {string} to the conversation to search in, '' for all
 * @param {() => void} [onOpen] is called when a hit is opened
 */
export function hits(to, onOpen) {
  const list = h('ul', { class: 'rows hits' });
  const note = h('p', { class: 'empty', role: 'status' });
  const more = button(t('talk.search.more'), () => load(), { kind: 'quiet' });
  const el = h('section', { class: 'found', id: to ? 'found-here' : 'found', hidden: true }, to ? null : h('h2', t('talk.search.messages')), list, note, more);
  /** @type {Message[]} */
  let found = [];
  let query = '';
  let cursor = '';
  let timer = 0;
  let latestRequest = 0;

  /** @param {Message} m */
  function row(m) {
    const author = isOwn(m) ? t('talk.you') : nameText(m.from);
    const where = to ? author : title(conversationIn(m.in) ?? { in: m.in, with: isOwn(m) || isRoom(m.in) ? m.to : m.from });
    return h('li', h('a', { class: 'row', href: messageLink(m), onclick: onOpen },
      h('span', { class: 'row-main' },
        h('span', { class: 'row-top' }, !to && isRoom(m.in) ? icon('people') : null, h('bdi', { class: 'row-name' }, where), h('span', { class: 'row-time' }, shortTime(m.sent))),
        h('span', { class: 'hit' }, !to && (isOwn(m) || isRoom(m.in)) ? [h('bdi', author), ': '] : null,
          h('bdi', excerpt(m.text ? unmarked(m.text) : m.file?.name ?? m.location?.note ?? '', fold(query).split(/\s+/)))))));
  }

  /** @param {string} notice */
  function paint(notice) {
    reconcile(list, found, (/** @type {Message} */ m) => m.id, (/** @type {Message} */ m) => `${query}\n${m.edited}`, row);
    replace(note, notice);
    note.hidden = notice === '';
    more.hidden = cursor === '' || found.length >= MAX_HITS;
  }

  async function load(restart = false) {
    latestRequest++;
    const request = latestRequest;
    try {
      const answer = await ask('GET', `/search?${new URLSearchParams({ q: query, limit: String(PAGE_SIZE), ...to && { in: to }, ...!restart && { before: cursor } })}`);
      if (request !== latestRequest) return;
      found = [...restart ? [] : found, ...answer.messages];
      cursor = answer.next ?? '';
      paint(!found.length ? t('talk.search.none') : cursor && found.length >= MAX_HITS ? t('talk.search.many') : '');
    } catch (e) {
      if (request !== latestRequest) return;
      if (restart) [found, cursor] = [[], ''];
      paint(errorText(e));
    }
  }

  // Drop a hit when its message is edited or deleted.
  const unsubscribe = listen((type, data) => {
    if (el.hidden) return;
    const stale = (/** @type {Message} */ m) => m.id === data.deleted || (m.id === data.id && (m.text !== data.text || !m.file !== !data.file || !m.location !== !data.location));
    if (type === 'reset' || type === 'policy' || (type === 'marks' && !data.deleted)) load(true);
    else if (found.some(stale)) {
      found = found.filter((m) => !stale(m));
      paint('');
    }
  });

  return {
    el,
    /** @param {string} typed */
    find(typed) {
      if (query === typed.trim()) return;
      query = typed.trim();
      clearTimeout(timer);
      latestRequest++;
      el.hidden = fold(query).length < 2;
      const tooLong = new TextEncoder().encode(query).length > MAX_QUERY_BYTES;
      if (el.hidden || tooLong) [found, cursor] = [[], ''];
      else timer = setTimeout(() => load(true), DEBOUNCE_MS);
      if (!found.length) paint(t(tooLong ? 'talk.search.long' : 'talk.search.busy'));
    },
    leave() {
      clearTimeout(timer);
      unsubscribe();
    },
  };
}

/** @param {string} to */
export function searchDialog(to) {
  const { body, close } = dialog(t('talk.search.here'), { cls: 'sheet tall', onclose: () => results.leave() });
  const results = hits(to, close);
  const input = h('input', { type: 'search', id: 'search-here', class: 'search-input', 'aria-label': t('talk.search.here'), autocomplete: 'off', spellcheck: 'false', maxlength: 100, oninput: () => results.find(input.value) });
  replace(body, h('div', { class: 'search' }, icon('search'), input), results.el);
  input.focus();
}
