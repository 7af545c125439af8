// @ts-check
// Records a voice note: one press starts, and another sends. The recording is stored every few
// seconds, so an interrupted one remains in the chat as an unsent message.
import { pathRate } from '../lib/api.mjs';
import { recordAudio } from '../lib/audiosession.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { bytes, t } from '../lib/i18n.mjs';
import { touched } from '../lib/idle.mjs';
import { takeOptions } from '../model.mjs';
import { announce } from '../ui/parts.mjs';
import { glyph } from '../keep/looks.mjs';
import * as outbox from '../keep/outbox.mjs';
import { bitRateFor, minutes, MOST_SECONDS, noteOf } from './note.mjs';
import { stopPlaying } from './play.mjs';

const PATH_WAIT_MS = 300; // the node may be unreachable, and the user is about to speak
const FORMATS = ['audio/webm;codecs=opus', 'audio/ogg;codecs=opus', 'audio/mp4']; // the last for a Safari without Opus
const SLICE_MS = 500;
// The record and send buttons replace each other, and a gloved press may register twice.
const BOUNCE_MS = 600;
const SAVE_EVERY = 4; // slices

/** @typedef {import('../ui/composer.mjs').Composer} Composer */

/**
 * Ends the current recording. null if there is none.
 * @type {((how: 'send' | 'hold' | 'discard') => void) | null}
 */
let finish = null;

/** The node's last answer about a path, which stands in for one that is late. */
let lastPath = { to: '', bps: 0 };

/** Returns the rate of the path to a conversation in bit/s, or 0. @param {string} to */
async function rateTo(to) {
  const answer = pathRate(to).then((bps) => { lastPath = { to, bps }; });
  await Promise.race([answer, new Promise((resolve) => { setTimeout(resolve, PATH_WAIT_MS); })]);
  return lastPath.to === to ? lastPath.bps : 0;
}

/** Holds any current recording as an unsent message, and stops playback. */
export function endRecording() {
  finish?.('hold');
  stopPlaying();
}

// A call must not end up in a voice note.
addEventListener('outrider:job', (e) => {
  const { job, state } = /** @type {CustomEvent} */ (e).detail;
  if (job === 'call' && state === 'running') endRecording();
});

/**
 * Adds the record button to a composer. Returns a cleanup function.
 * @param {Composer} composer
 */
export function recorder(composer) {
  const recordButton = h('button', { type: 'button', class: 'button primary send', id: 'compose-voice', 'data-needs': 'files', 'aria-label': t('voice.record') }, glyph('microphone'));
  let opening = false;
  let sentAt = -Infinity;
  composer.send.addEventListener('click', () => { sentAt = performance.now(); });
  recordButton.addEventListener('click', async () => {
    if (opening || finish || performance.now() - sentAt < BOUNCE_MS) return;
    opening = true;
    composer.say('');
    await begin(composer, recordButton).catch((e) => composer.say(t(e.name === 'NotAllowedError' ? 'voice.denied' : 'voice.no_microphone')));
    opening = false;
  });
  composer.send.after(recordButton);
  return () => finish?.('hold');
}

/**
 * @param {Composer} composer
 * @param {HTMLElement} recordButton
 */
async function begin(composer, recordButton) {
  const format = globalThis.MediaRecorder && FORMATS.find((f) => MediaRecorder.isTypeSupported(f));
  if (!isSecureContext || !format) {
    composer.say(t(isSecureContext ? 'voice.no_recorder' : 'voice.insecure'));
    return;
  }
  stopPlaying();
  const pathBps = rateTo(composer.to);
  const stream = await recordAudio({ channelCount: 1, noiseSuppression: true, autoGainControl: true });
  const releaseMicrophone = () => stream.getTracks().forEach((track) => track.stop());
  const audioBitsPerSecond = bitRateFor(format, await pathBps);
  try {
    if (composer.el.checkVisibility?.() ?? composer.el.isConnected) record(composer, recordButton, new MediaRecorder(stream, { mimeType: format, audioBitsPerSecond }), format, releaseMicrophone);
  } finally {
    if (!finish) releaseMicrophone();
  }
}

/**
 * @param {Composer} composer
 * @param {HTMLElement} recordButton
 * @param {MediaRecorder} mediaRecorder
 * @param {string} format
 * @param {() => void} releaseMicrophone
 */
function record(composer, recordButton, mediaRecorder, format, releaseMicrophone) {
  /** @type {Blob[]} */
  const parts = [];
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1000;
  const time = h('span', { class: 'voice-time' }, minutes(0));
  const size = h('span', { class: 'quiet' });
  const send = h('button', { type: 'button', class: 'button primary send', id: 'voice-send', 'aria-label': t('voice.send'), onclick: () => { if (seconds() * 1000 > BOUNCE_MS) finish?.('send'); } }, icon('send'));
  const bar = h('div', { class: 'recording', role: 'group', 'aria-label': t('voice.recording') },
    h('button', { type: 'button', class: 'icon-button', id: 'voice-discard', 'aria-label': t('voice.discard'), onclick: () => finish?.('discard') }, glyph('bin')),
    h('p', { class: 'recording-state' }, h('span', { class: 'recording-dot' }), time, size), send);
  let outboxId = ''; // the outbox entry of the recording so far
  let shouldSend = false;
  const saveToOutbox = (/** @type {{options: object, held?: string, hidden?: boolean}} */ how) => {
    if (parts.length) outboxId = outbox.addFile(composer.to, noteOf(parts, format, seconds()), { ...how, replaces: outboxId });
  };
  mediaRecorder.start(SLICE_MS);
  finish = (how) => {
    finish = null;
    shouldSend = how === 'send';
    if (how === 'discard') outbox.remove(outboxId);
    // Store it now, while the encryption key is still available.
    if (how === 'hold') saveToOutbox({ options: {}, held: 'voice' });
    if (mediaRecorder.state !== 'inactive') mediaRecorder.stop();
    releaseMicrophone();
    const focused = bar.contains(document.activeElement);
    bar.remove();
    if (focused) recordButton.focus();
  };
  mediaRecorder.addEventListener('dataavailable', (e) => {
    if (e.data.size) parts.push(e.data);
    if (!bar.isConnected) return;
    touched();
    replace(time, minutes(seconds()));
    replace(size, bytes(parts.reduce((n, p) => n + p.size, 0)));
    if (seconds() >= MOST_SECONDS) finish?.('hold');
    else if (parts.length % SAVE_EVERY === 0) saveToOutbox({ options: {}, held: 'voice', hidden: true });
  });
  mediaRecorder.addEventListener('stop', () => {
    if (bar.isConnected) finish?.('hold'); // the microphone was taken away
    if (!shouldSend) return;
    saveToOutbox({ options: takeOptions(composer.to) });
    composer.onsent();
  });
  composer.form.before(bar);
  send.focus();
  announce(t('voice.recording'));
}
