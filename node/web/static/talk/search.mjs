// @ts-check
// Search in messages. The node searches; the page shows the words in their place and leads to them.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom, messageLink } from '../lib/conversation.mjs';
import { shortTime, t } from '../lib/i18n.mjs';
import { fold, snippet } from '../lib/text.mjs';
import { conversationIn, isOwn, listen } from '../model.mjs';
import { title } from '../ui/chats.mjs';
import { button, dialog, errorText, nameText } from '../ui/parts.mjs';
import { ask } from './calls.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */

const PAUSE_MS = 200; // in typing, before the node is asked
const PAGE = 30;
const MOST = 600; // hits in the document
const MOST_BYTES = 200; // of the words, as the node takes them
const BEFORE = 24; // characters shown before the first hit
const LENGTH = 140;
const GRID_DIGITS = 6; // the node ignores spaces inside a word with so many

/**
 * The part of a text around the first of the words, with each of them marked.
 * @param {string} text
 * @param {string[]} words folded
 */
export function excerpt(text, words) {
  const chars = [...text];
  const folded = chars.map(fold);
  const origin = folded.flatMap((f, i) => Array(f.length).fill(i)); // the character that each unit of the folded text comes from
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
  const from = first === chars.length || first <= 2 * BEFORE ? 0 : first - BEFORE;
  const end = Math.min(chars.length, from + LENGTH);
  /** @type {(string | HTMLElement)[]} */
  const parts = from ? ['…'] : [];
  for (let i = from, j = from; i < end; i = j) {
    while (j < end && hit.has(j) === hit.has(i)) j++;
    const piece = snippet(chars.slice(i, j).join(''), 8 * LENGTH);
    parts.push(hit.has(i) ? h('mark', piece) : piece);
  }
  return end < chars.length ? [...parts, '…'] : parts;
}

/**
 * The hits for what is given to find.
 * @param {string} to the conversation to search in, '' for all
 * @param {() => void} [chosen] is called when a hit is opened
 */
export function hits(to, chosen) {
  const list = h('ul', { class: 'rows hits' });
  const note = h('p', { class: 'empty', role: 'status' });
  const more = button(t('talk.search.more'), () => load(), { kind: 'quiet' });
  const el = h('section', { class: 'found', id: to ? 'found-here' : 'found', hidden: true }, to ? null : h('h2', t('talk.search.messages')), list, note, more);
  /** @type {Message[]} */
  let found = [];
  let [words, next] = ['', ''];
  let [timer, turn] = [0, 0];

  /** @param {Message} m */
  function row(m) {
    const author = isOwn(m) ? t('talk.you') : nameText(m.from);
    const where = to ? author : title(conversationIn(m.in) ?? { in: m.in, with: isOwn(m) || isRoom(m.in) ? m.to : m.from });
    return h('li', h('a', { class: 'row', href: messageLink(m), onclick: chosen },
      h('span', { class: 'row-main' },
        h('span', { class: 'row-top' }, !to && isRoom(m.in) ? icon('people') : null, h('bdi', { class: 'row-name' }, where), h('span', { class: 'row-time' }, shortTime(m.sent))),
        h('span', { class: 'hit' }, !to && (isOwn(m) || isRoom(m.in)) ? [h('bdi', author), ': '] : null,
          h('bdi', excerpt(m.text ?? m.file?.name ?? m.location?.note ?? '', fold(words).split(/\s+/)))))));
  }

  /** @param {string} said */
  function paint(said) {
    reconcile(list, found, (/** @type {Message} */ m) => m.id, (/** @type {Message} */ m) => `${words}\n${m.edited}`, row);
    replace(note, said);
    note.hidden = said === '';
    more.hidden = next === '' || found.length >= MOST;
  }

  async function load(anew = false) {
    const mine = ++turn;
    try {
      const answer = await ask('GET', `/search?${new URLSearchParams({ q: words, limit: String(PAGE), ...to && { in: to }, ...!anew && { before: next } })}`);
      if (mine !== turn) return;
      found = [...anew ? [] : found, ...answer.messages];
      next = answer.next ?? '';
      paint(!found.length ? t('talk.search.none') : next && found.length >= MOST ? t('talk.search.many') : '');
    } catch (e) {
      if (mine !== turn) return;
      if (anew) [found, next] = [[], ''];
      paint(errorText(e));
    }
  }

  // No hit outlives its message's words.
  const deaf = listen((type, data) => {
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
      if (words === (words = typed.trim())) return;
      clearTimeout(timer);
      turn++;
      el.hidden = fold(words).length < 2;
      const long = new TextEncoder().encode(words).length > MOST_BYTES;
      if (el.hidden || long) [found, next] = [[], ''];
      else timer = setTimeout(() => load(true), PAUSE_MS);
      if (!found.length) paint(t(long ? 'talk.search.long' : 'talk.search.busy'));
    },
    leave() {
      clearTimeout(timer);
      deaf();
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
