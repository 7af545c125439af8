// @ts-check
// The bubbles of unsent messages, below a conversation's messages. A row keeps its elements when
// its text changes, so that a press on one of its buttons is never lost.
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
 * Keeps a composer's list of unsent messages up to date. Returns a function that stops it.
 * @param {Composer} composer
 */
export function rows(composer) {
  /** @type {WeakMap<Element, (e: Entry) => void>} */
  const painters = new WeakMap();
  const paint = () => {
    const list = outbox.all().filter(([id, e]) => e.to === composer.to && !outbox.local(id).hidden);
    reconcile(composer.waiting, list, (/** @type {[string, Entry]} */ [id]) => id, (/** @type {[string, Entry]} */ [id, e]) => JSON.stringify([e.held, e.error, outbox.local(id).missing === true]),
      (/** @type {[string, Entry]} */ [id, e]) => {
        const { el, update } = row(composer, id, e);
        painters.set(el, update);
        return el;
      });
    list.forEach(([, e], i) => painters.get(composer.waiting.children[i])?.(e));
  };
  paint();
  return on('waiting', paint);
}

/**
 * @param {Composer} composer
 * @param {string} id
 * @param {Entry} e
 */
function row(composer, id, e) {
  const tabState = outbox.local(id);
  const needsUser = Boolean(e.error || e.held || tabState.missing);
  const seconds = e.kind === 'file' ? lengthOf(e.name, e.type) : null;
  const name = seconds === null ? text.label(e.name, 80) : t('voice.note_of', { length: minutes(seconds) });
  const statusLine = h('span');
  const bar = e.kind === 'file' && !needsUser ? h('progress', { class: 'bar', max: e.size || 1, value: 0, 'aria-label': name }) : null;
  const notStoredWarning = h('p', { class: 'waits-words', hidden: true }, icon('warn'), h('span', t('keep.not_kept')));
  let latest = e;
  const removeButton = e.kind === 'text' ? iconButton('recalled', t('keep.take_back'), () => takeBack(composer, id, latest))
    : iconButton('close', t(needsUser ? 'keep.dismiss' : 'keep.stop', { name }), () => dropFile(id, e));
  const el = h('li', { class: `waits ${e.kind === 'file' ? 'upload' : ''} ${e.error ? 'bad' : ''}` }, removeButton, h('div', { class: 'waits-bubble' },
    precedenceChip(precedenceOf(e.options)),
    e.kind === 'text' ? h('p', { class: 'text', dir: 'auto' }, rich(text.plain(e.text))) : h('p', { class: 'waits-file' }, h('bdi', { class: 'file-name' }, name), h('span', { class: 'quiet' }, bytes(e.size))),
    e.caption ? h('p', { class: 'text', dir: 'auto' }, rich(text.plain(e.caption.text))) : null,
    bar, h('p', { class: 'waits-words' }, icon(needsUser ? 'warn' : 'queued'), statusLine), notStoredWarning, needsUser ? resumeButton(composer, id, e) : null));
  const update = (/** @type {Entry} */ now) => {
    latest = now;
    const offline = !needsUser && (tabState.waits || state.connection === 'down');
    const status = statusText(now, tabState, Boolean(offline));
    if (statusLine.textContent !== status) {
      if (e.error || (offline && !el.classList.contains('away'))) announce(status);
      replace(statusLine, status);
    }
    el.classList.toggle('away', Boolean(offline));
    // Most texts are sent before the user could read their status, so a new text's row is marked as
    // brief.
    el.classList.toggle('brief', e.kind === 'text' && !needsUser && !offline && Date.now() - e.at < 1000);
    notStoredWarning.hidden = files.isKept(id) !== false;
    el.toggleAttribute('data-kept', files.isKept(id) === true);
    if (bar) Object.assign(bar, { value: tabState.sent ?? 0, hidden: !tabState.sent });
  };
  return { el, update };
}

/**
 * @param {Entry} e
 * @param {outbox.Local} tabState
 * @param {boolean} offline
 */
function statusText(e, tabState, offline) {
  if (tabState.missing) return t('keep.missing');
  if (e.error) return errorText(e.error);
  if (e.held) return t(`keep.held.${e.held}`, { ago: ago(new Date(e.at).toISOString()) });
  if (outbox.isBehind(e)) return t('keep.behind');
  if (offline) return t('keep.waits');
  return tabState.sent ? t('keep.progress', { done: bytes(tabState.sent), total: bytes(e.size) }) : t('keep.going');
}

/**
 * Returns the button that resumes an entry that is refused, held or missing its file.
 * @param {Composer} composer
 * @param {string} id
 * @param {Entry} e
 */
function resumeButton(composer, id, e) {
  if (outbox.local(id).missing) {
    const input = h('input', { type: 'file', class: 'vh', tabindex: '-1', 'aria-hidden': 'true' });
    input.addEventListener('change', () => {
      const [file] = input.files;
      // If the user picks a different file, start again, so that its bytes are not mixed with those
      // already uploaded.
      if (file.name !== e.name || file.size !== e.size || file.lastModified !== e.modified) {
        dropFile(id, e);
        composer.attach([file]);
        return;
      }
      files.take(id, file);
      outbox.local(id).missing = false;
      if (e.held === 'photo') choose([id]);
      else outbox.release(id);
    });
    return [button(t('keep.choose_again'), () => input.click()), input];
  }
  if (e.held === 'photo') return button(t('photo.choose'), () => choose([id]));
  return button(t(e.error ? 'retry' : 'keep.send_now'), () => outbox.release(id));
}

/**
 * Moves an unsent text back into the composer, before anything typed since.
 * @param {Composer} composer
 * @param {string} id
 * @param {Entry} e
 */
function takeBack(composer, id, e) {
  putBack(e.to, e.text, e.options);
  outbox.remove(id);
  composer.say(e.tried && !e.error ? t('keep.maybe_sent') : '');
  composer.focus();
}

/** Removes a file from the queue. Its caption returns to the draft. @param {string} id @param {Entry} e */
function dropFile(id, e) {
  if (e.caption) putBack(e.to, e.caption.text, { ...e.options, ...e.caption.options });
  outbox.remove(id);
}
