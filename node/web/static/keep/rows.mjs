// @ts-check
// The bubbles of what waits, below a conversation's messages. A row keeps its
// elements while its words change, so that a press on its key is never lost.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { ago, bytes, t } from '../lib/i18n.mjs';
import { rich } from '../lib/rich.mjs';
import * as text from '../lib/text.mjs';
import { on, putBack, state } from '../model.mjs';
import { announce, button, errorText, iconButton, precedenceChip, precedenceOf } from '../ui/parts.mjs';
import { choose } from '../photo/choose.mjs';
import { lengthOf, minutes } from '../voice/note.mjs';
import * as files from './files.mjs';
import * as outbox from './outbox.mjs';

/** @typedef {import('./shelf.mjs').Entry} Entry */
/** @typedef {import('../ui/composer.mjs').Composer} Composer */

/**
 * Keeps a composer's list true. Returns what ends that.
 * @param {Composer} c
 */
export function rows(c) {
  /** @type {WeakMap<Element, (e: Entry) => void>} */
  const painters = new WeakMap();
  const paint = () => {
    const list = outbox.all().filter(([id, e]) => e.to === c.to && !outbox.local(id).hidden);
    reconcile(c.waiting, list, (/** @type {[string, Entry]} */ [id]) => id, (/** @type {[string, Entry]} */ [id, e]) => JSON.stringify([e.held, e.error, outbox.local(id).missing === true]),
      (/** @type {[string, Entry]} */ [id, e]) => {
        const { el, update } = row(c, id, e);
        painters.set(el, update);
        return el;
      });
    list.forEach(([, e], i) => painters.get(c.waiting.children[i])?.(e));
  };
  paint();
  return on('waiting', paint);
}

/**
 * @param {Composer} c
 * @param {string} id
 * @param {Entry} e
 */
function row(c, id, e) {
  const l = outbox.local(id);
  const stands = Boolean(e.error || e.held || l.missing);
  const seconds = e.kind === 'file' ? lengthOf(e.name, e.type) : null;
  const name = seconds === null ? text.label(e.name, 80) : t('voice.note_of', { length: minutes(seconds) });
  const words = h('span');
  const bar = e.kind === 'file' && !stands ? h('progress', { class: 'bar', max: e.size || 1, value: 0, 'aria-label': name }) : null;
  const risk = h('p', { class: 'waits-words', hidden: true }, icon('warn'), h('span', t('keep.not_kept')));
  let latest = e;
  const end = e.kind === 'text' ? iconButton('recalled', t('keep.take_back'), () => takeBack(c, id, latest))
    : iconButton('close', t(stands ? 'keep.dismiss' : 'keep.stop', { name }), () => dropFile(id, e));
  const el = h('li', { class: `waits ${e.kind === 'file' ? 'upload' : ''} ${e.error ? 'bad' : ''}` }, end, h('div', { class: 'waits-bubble' },
    precedenceChip(precedenceOf(e.options)),
    e.kind === 'text' ? h('p', { class: 'text', dir: 'auto' }, rich(text.plain(e.text))) : h('p', { class: 'waits-file' }, h('bdi', { class: 'file-name' }, name), h('span', { class: 'quiet' }, bytes(e.size))),
    e.caption ? h('p', { class: 'text', dir: 'auto' }, rich(text.plain(e.caption.text))) : null,
    bar, h('p', { class: 'waits-words' }, icon(stands ? 'warn' : 'queued'), words), risk, stands ? action(c, id, e) : null));
  const update = (/** @type {Entry} */ now) => {
    latest = now;
    const away = !stands && (l.waits || state.connection === 'down');
    const said = wordsOf(now, l, Boolean(away));
    if (words.textContent !== said) {
      if (e.error || (away && !el.classList.contains('away'))) announce(said);
      replace(words, said);
    }
    el.classList.toggle('away', Boolean(away));
    el.classList.toggle('brief', e.kind === 'text' && !stands && !away && Date.now() - e.at < 1000); // most are gone before anybody could read them
    risk.hidden = files.isKept(id) !== false;
    el.toggleAttribute('data-kept', files.isKept(id) === true);
    if (bar) Object.assign(bar, { value: l.sent ?? 0, hidden: !l.sent });
  };
  return { el, update };
}

/**
 * @param {Entry} e
 * @param {outbox.Local} l
 * @param {boolean} away
 */
function wordsOf(e, l, away) {
  if (l.missing) return t('keep.missing');
  if (e.error) return errorText(e.error);
  if (e.held) return t(`keep.held.${e.held}`, { ago: ago(new Date(e.at).toISOString()) });
  if (outbox.isBehind(e)) return t('keep.behind');
  if (away) return t('keep.waits');
  return l.sent ? t('keep.progress', { done: bytes(l.sent), total: bytes(e.size) }) : t('keep.going');
}

/**
 * The key that lets one go on which stands.
 * @param {Composer} c
 * @param {string} id
 * @param {Entry} e
 */
function action(c, id, e) {
  if (outbox.local(id).missing) {
    const pick = h('input', { type: 'file', class: 'vh', tabindex: '-1', 'aria-hidden': 'true' });
    pick.addEventListener('change', () => {
      const [file] = pick.files;
      if (file.name !== e.name || file.size !== e.size || file.lastModified !== e.modified) { // another file: none of the old bytes may go with it
        dropFile(id, e);
        c.attach([file]);
        return;
      }
      files.take(id, file);
      outbox.local(id).missing = false;
      if (e.held === 'photo') choose([id]);
      else outbox.release(id);
    });
    return [button(t('keep.choose_again'), () => pick.click()), pick];
  }
  if (e.held === 'photo') return button(t('photo.choose'), () => choose([id]));
  return button(t(e.error ? 'retry' : 'keep.send_now'), () => outbox.release(id));
}

/**
 * Puts a text that has not gone in front of what was typed since.
 * @param {Composer} c
 * @param {string} id
 * @param {Entry} e
 */
function takeBack(c, id, e) {
  putBack(e.to, e.text, e.options);
  outbox.remove(id);
  c.say(e.tried && !e.error ? t('keep.maybe_sent') : '');
  c.focus();
}

/** Removes a file from the queue. Its caption returns to the draft. @param {string} id @param {Entry} e */
function dropFile(id, e) {
  if (e.caption) putBack(e.to, e.caption.text, { ...e.options, ...e.caption.options });
  outbox.remove(id);
}
