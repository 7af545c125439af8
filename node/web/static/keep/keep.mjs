// @ts-check
// Nothing typed or chosen is lost. Fetched after the login, with photos and voice notes,
// so that all of it is here when the node is not.
import * as api from '../lib/api.mjs';
import { h } from '../lib/dom.mjs';
import { currentLanguage, t } from '../lib/i18n.mjs';
import { changed, on, state } from '../model.mjs';
import { slots } from '../ui/slots.mjs';
import { chooser, folder } from '../folder/folder.mjs';
import { choose, isPhoto } from '../photo/choose.mjs';
import { previewed } from '../photo/preview.mjs';
import { photo } from '../photo/show.mjs';
import { kept, netKey, pauseNets, resumeNets, save as saveNets } from '../voice/nets.mjs';
import { player } from '../voice/play.mjs';
import { endRecording, recorder } from '../voice/record.mjs';
import * as drafts from './drafts.mjs';
import * as files from './files.mjs';
import { glyph } from './looks.mjs';
import * as outbox from './outbox.mjs';
import * as recent from './recent.mjs';
import { rows } from './rows.mjs';
import * as shelf from './shelf.mjs';

export { prepare } from './looks.mjs';
export { recent };
export { addText } from './outbox.mjs';

const AGAIN_MS = 3000;
const WORKER_AFTER_MS = 2000; // the first screen has the link to itself
const WORKER_LONGEST_PAUSE_MS = 600e3;

let turn = 0; // counts logins and locks
let listening = false; // push-to-talk went on behind the lock

/**
 * Opens what the browser keeps for the user who has logged in, and sends what waits.
 * @param {string} user
 * @param {{password?: string, keys?: recent.Keys}} [how] the password of a login, or the keys from the offline copy
 */
export async function open(user, { password, keys } = {}) {
  const mine = ++turn;
  if (shelf.holder.user && shelf.holder.user !== user) {
    pauseNets();
    listening = false;
    files.forget(true);
    drafts.reset();
  }
  shelf.begin(user);
  slots.file = (m, card) => folder(m, card) ?? player(m) ?? photo(m, card) ?? previewed(m, card());
  changed('thread');
  installAfter(WORKER_AFTER_MS);
  recent.begin(password);
  if (keys) await shelf.open(keys);
  while (mine === turn) {
    const given = await api.call('GET', '/keep', { user }).catch(() => null);
    if (mine !== turn) return;
    if (given) await shelf.open(given);
    if (mine === turn) outbox.start(); // without a key too: it is then kept in memory
    if (given && mine === turn && listening) saveNets(true); // what was heard meanwhile
    if (given && mine === turn) resumeNets();
    if (given) return;
    await new Promise((resolve) => { setTimeout(resolve, AGAIN_MS); });
  }
}

/** The session is over: nothing goes until the next login. On watch, push-to-talk stays on. */
export function pause(onWatch = false) {
  turn++;
  endRecording();
  listening = onWatch && kept.on.length > 0;
  if (!listening) pauseNets();
  recent.pause();
  drafts.save();
  outbox.pause();
}

/** The page is locked: what is sealed leaves the memory, and so does its key. */
export function lock() {
  if (shelf.isOpen()) drafts.forget();
  shelf.close();
  files.forget(false);
}

/** What is kept stays sealed for the user's next login. */
export function logout() {
  pause();
  return Promise.all([shelf.leave(), recent.logout()]);
}

let installTimer = 0;

/**
 * Has the browser keep the page's own files, which it does on https and on the node itself.
 * One failed request ends an installation. The next keeps the files that it has, and waits
 * twice as long in case the cause is lasting, such as full storage.
 * @param {number} ms the pause before it begins
 */
function installAfter(ms) {
  const again = () => installAfter(Math.min(2 * ms, WORKER_LONGEST_PAUSE_MS));
  clearTimeout(installTimer);
  installTimer = setTimeout(() => {
    navigator.serviceWorker?.register(`/sw.js?lang=${currentLanguage()}`).then(({ installing, waiting, active }) => {
      if (installing) {
        installing.onstatechange = () => {
          installing.onstatechange = null;
          if (installing.state === 'redundant') again();
        };
      } else if (!waiting && !active) again(); // it joined an installation that had failed already
    }, (error) => { if (error instanceof TypeError) again(); }); // other errors mean that the browser allows no worker
  }, ms);
}

on('connection', () => { if (state.connection === 'live') installAfter(WORKER_AFTER_MS); });

navigator.serviceWorker?.addEventListener('message', (e) => { if (String(e.data?.hash).startsWith('#/')) location.hash = e.data.hash; });

addEventListener('beforeunload', (e) => { if (shelf.atRisk() || files.atRisk()) e.preventDefault(); });

/**
 * Sends files; photos are asked about first.
 * @param {string} to
 * @param {File[]} list
 * @param {object} options
 */
export function addFiles(to, list, options) {
  const photos = [];
  for (const file of list) {
    if (isPhoto(file)) photos.push(outbox.addFile(to, file, { options, held: 'photo', hidden: true }));
    else outbox.addFile(to, file, { options });
  }
  if (photos.length) choose(photos);
}

/**
 * Gives a composer its waiting rows, photos and voice notes. Returns what ends that.
 * @param {import('../ui/composer.mjs').Composer} c
 */
export function equip(c) {
  const pick = h('input', { type: 'file', accept: 'image/*', multiple: true, class: 'vh', tabindex: '-1', 'aria-hidden': 'true', id: 'compose-photos' });
  pick.addEventListener('change', () => { c.attach([...pick.files]); pick.value = ''; });
  c.el.append(pick);
  c.tools.prepend(h('button', { type: 'button', class: 'button', id: 'compose-photo', 'data-needs': 'files', onclick: () => pick.click() }, glyph('photo'), h('span', t('photo.photo'))));
  chooser(c);
  const ready = () => c.el.toggleAttribute('data-kept', shelf.isOpen() && state.me?.id === shelf.holder.user);
  const stops = [rows(c), recorder(c), netKey(c), on('waiting', ready)];
  ready();
  return () => stops.forEach((stop) => stop());
}
