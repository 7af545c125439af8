// @ts-check
// Entry point of keep/: the phone's store (mirror.mjs), the drafts and unsent messages on the
// "shelf" (shelf.mjs), and the service worker. It is loaded after the login, together with the photo
// and voice note modules, so that all of them work while the node is unreachable. A "net" is a
// push-to-talk channel.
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
import * as mirror from './mirror.mjs';
import { offer } from './offers.mjs';
import * as outbox from './outbox.mjs';
import * as phone from './phone.mjs';
import { rows } from './rows.mjs';
import * as shelf from './shelf.mjs';

export { prepare } from './looks.mjs';
export { offerStored } from './away.mjs';
export { openStored } from './mirror.mjs';
export { phone };
export { addText } from './outbox.mjs';

const RETRY_MS = 3000;
const WORKER_AFTER_MS = 2000; // let the first screen load without competition
const WORKER_LONGEST_PAUSE_MS = 600e3;

let sessionCount = 0; // incremented at each login and lock
let listenedWhileLocked = false; // push-to-talk stayed on in watch mode

/**
 * Opens the browser's stored data for the user who has logged in, and starts the outbox.
 * @param {string} user
 * @param {{claim?: Promise<{code?: string} | null>, keys?: phone.Keys}} [how] the outcome of a login's choice "This is my phone", or the keys from the phone's store
 */
export async function open(user, { claim, keys } = {}) {
  sessionCount++;
  const session = sessionCount;
  if (shelf.holder.user && shelf.holder.user !== user) {
    pauseNets();
    listenedWhileLocked = false;
    files.forget(true);
    drafts.reset();
  }
  shelf.begin(user);
  slots.file = (m, card) => folder(m, card) ?? player(m) ?? photo(m, card) ?? previewed(m, card());
  changed('thread');
  installAfter(WORKER_AFTER_MS);
  if (keys) mirror.start(keys);
  if (keys) await shelf.open(keys);
  while (session === sessionCount) {
    const storageKey = await api.call('GET', '/keep', { user }).catch(() => null);
    if (session !== sessionCount) return;
    if (storageKey) await shelf.open(storageKey);
    if (session === sessionCount) outbox.start(); // Start even without a key: entries then stay in memory.
    // Store the record of the push-to-talk audio that was heard while the page was locked.
    if (storageKey && session === sessionCount && listenedWhileLocked) saveNets(true);
    if (storageKey && session === sessionCount) resumeNets();
    if (storageKey) {
      const refusal = await claim;
      if (session !== sessionCount) return;
      mirror.start(storageKey);
      offer(user, refusal ?? null);
      return;
    }
    await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
  }
}

/** Stops sending until the next login. In watch mode (onWatch), push-to-talk keeps listening. */
export function pause(onWatch = false) {
  sessionCount++;
  endRecording();
  listenedWhileLocked = onWatch && kept.on.length > 0;
  if (!listenedWhileLocked) pauseNets();
  mirror.stop();
  drafts.save();
  outbox.pause();
}

/** For when the page locks: drops the key, and everything that is stored encrypted, from memory. */
export function lock() {
  if (shelf.isOpen()) drafts.forget();
  shelf.close();
  files.forget(false);
}

/** Ends the session. Stored entries stay encrypted for the user's next login. */
export function logout() {
  pause();
  return phone.logout();
}

let installTimer = 0;

/**
 * Installs the service worker that caches the page's files, which browsers allow on HTTPS and on
 * localhost. One failed request aborts an installation. The retry keeps the files cached so far.
 * Each retry waits twice as long as the last, in case the cause persists, such as full storage.
 * @param {number} ms the delay before installing
 */
function installAfter(ms) {
  const retry = () => installAfter(Math.min(2 * ms, WORKER_LONGEST_PAUSE_MS));
  clearTimeout(installTimer);
  installTimer = setTimeout(() => {
    navigator.serviceWorker?.register(`/sw.js?lang=${currentLanguage()}`).then(({ installing, waiting, active }) => {
      if (installing) {
        installing.onstatechange = () => {
          installing.onstatechange = null;
          if (installing.state === 'redundant') retry();
        };
      } else if (!waiting && !active) retry(); // it joined an installation that had failed already
    }, (error) => { if (error instanceof TypeError) retry(); }); // other errors mean that the browser allows no worker
  }, ms);
}

on('connection', () => { if (state.connection === 'live') installAfter(WORKER_AFTER_MS); });

navigator.serviceWorker?.addEventListener('message', (e) => { if (String(e.data?.hash).startsWith('#/')) location.hash = e.data.hash; });

addEventListener('beforeunload', (e) => { if (shelf.atRisk() || files.atRisk()) e.preventDefault(); });

/**
 * Queues files for sending. Photos are held back in the outbox until the user has chosen their size
 * in a dialog.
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
 * Adds the outbox rows and the photo, folder, voice note and push-to-talk controls to a composer.
 * Returns a cleanup function.
 * @param {import('../ui/composer.mjs').Composer} composer
 */
export function equip(composer) {
  const input = h('input', { type: 'file', accept: 'image/*', multiple: true, class: 'vh', tabindex: '-1', 'aria-hidden': 'true', id: 'compose-photos' });
  input.addEventListener('change', () => { composer.attach([...input.files]); input.value = ''; });
  composer.el.append(input);
  composer.tools.prepend(h('button', { type: 'button', class: 'button', id: 'compose-photo', 'data-needs': 'files', onclick: () => input.click() }, glyph('photo'), h('span', t('photo.photo'))));
  chooser(composer);
  const ready = () => composer.el.toggleAttribute('data-kept', shelf.isOpen() && state.me?.id === shelf.holder.user);
  const stops = [rows(composer), recorder(composer), netKey(composer), on('waiting', ready)];
  ready();
  return () => stops.forEach((stop) => stop());
}
