// @ts-check
// Recording a voice note: one press begins, one sends. What is spoken is kept every few
// seconds, so a recording that something ends stands in the chat as not sent.
import { recordAudio } from '../lib/audiosession.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { bytes, t } from '../lib/i18n.mjs';
import { touched } from '../lib/idle.mjs';
import { takeOptions } from '../model.mjs';
import { announce } from '../ui/parts.mjs';
import { glyph } from '../keep/looks.mjs';
import * as outbox from '../keep/outbox.mjs';
import { minutes, MOST_SECONDS, noteOf } from './note.mjs';
import { stopPlaying } from './play.mjs';

const BITS_PER_SECOND = 12000; // speech in Opus; 10 s are about 15 kB
const FORMATS = ['audio/webm;codecs=opus', 'audio/ogg;codecs=opus', 'audio/mp4']; // the last for a Safari without Opus
const SLICE_MS = 500;
const BOUNCE_MS = 600; // these keys take each other's place, and a glove presses twice
const KEEP_EVERY = 4; // slices

/** @typedef {import('../ui/composer.mjs').Composer} Composer */

/** @type {((how: 'send' | 'hold' | 'discard') => void) | null} ends the recording that runs */
let finish = null;

/** Frees microphone and loudspeaker. */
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
 * Gives a composer its key for voice notes. Returns what ends that.
 * @param {Composer} c
 */
export function recorder(c) {
  const key = h('button', { type: 'button', class: 'button primary send', id: 'compose-voice', 'data-needs': 'files', 'aria-label': t('voice.record') }, glyph('microphone'));
  let asking = false;
  let pressed = -Infinity;
  c.send.addEventListener('click', () => { pressed = performance.now(); });
  key.addEventListener('click', async () => {
    if (asking || finish || performance.now() - pressed < BOUNCE_MS) return;
    asking = true;
    c.say('');
    await begin(c, key).catch((e) => c.say(t(e.name === 'NotAllowedError' ? 'voice.denied' : 'voice.no_microphone')));
    asking = false;
  });
  c.send.after(key);
  return endRecording;
}

/**
 * @param {Composer} c
 * @param {HTMLElement} key
 */
async function begin(c, key) {
  const format = globalThis.MediaRecorder && FORMATS.find((f) => MediaRecorder.isTypeSupported(f));
  if (!isSecureContext || !format) {
    c.say(t(isSecureContext ? 'voice.no_recorder' : 'voice.insecure'));
    return;
  }
  stopPlaying();
  const stream = await recordAudio({ channelCount: 1, noiseSuppression: true, autoGainControl: true });
  const free = () => stream.getTracks().forEach((track) => track.stop());
  try {
    if (c.el.checkVisibility?.() ?? c.el.isConnected) record(c, key, new MediaRecorder(stream, { mimeType: format, audioBitsPerSecond: BITS_PER_SECOND }), format, free);
  } finally {
    if (!finish) free();
  }
}

/**
 * @param {Composer} c
 * @param {HTMLElement} key
 * @param {MediaRecorder} tape
 * @param {string} format
 * @param {() => void} free
 */
function record(c, key, tape, format, free) {
  /** @type {Blob[]} */
  const parts = [];
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1000;
  const [time, size] = [h('span', { class: 'voice-time' }, minutes(0)), h('span', { class: 'quiet' })];
  const send = h('button', { type: 'button', class: 'button primary send', id: 'voice-send', 'aria-label': t('voice.send'), onclick: () => { if (seconds() * 1000 > BOUNCE_MS) finish?.('send'); } }, icon('send'));
  const bar = h('div', { class: 'recording', role: 'group', 'aria-label': t('voice.recording') },
    h('button', { type: 'button', class: 'icon-button', id: 'voice-discard', 'aria-label': t('voice.discard'), onclick: () => finish?.('discard') }, glyph('bin')),
    h('p', { class: 'recording-state' }, h('span', { class: 'recording-dot' }), time, size), send);
  let kept = ''; // the entry of what is spoken so far
  let sends = false;
  const keep = (/** @type {{options: object, held?: string, hidden?: boolean}} */ how) => {
    if (parts.length) kept = outbox.addFile(c.to, noteOf(parts, format, seconds()), { ...how, replaces: kept });
  };
  tape.start(SLICE_MS);
  finish = (how) => {
    finish = null;
    sends = how === 'send';
    if (how === 'discard') outbox.remove(kept);
    if (how === 'hold') keep({ options: {}, held: 'voice' }); // now, while the key is there
    if (tape.state !== 'inactive') tape.stop();
    free();
    const focused = bar.contains(document.activeElement);
    bar.remove();
    if (focused) key.focus();
  };
  tape.addEventListener('dataavailable', (e) => {
    if (e.data.size) parts.push(e.data);
    if (!bar.isConnected) return;
    touched();
    replace(time, minutes(seconds()));
    replace(size, bytes(parts.reduce((n, p) => n + p.size, 0)));
    if (seconds() >= MOST_SECONDS) finish?.('hold');
    else if (parts.length % KEEP_EVERY === 0) keep({ options: {}, held: 'voice', hidden: true });
  });
  tape.addEventListener('stop', () => {
    if (bar.isConnected) finish?.('hold'); // the microphone was taken away
    if (!sends) return;
    keep({ options: takeOptions(c.to) });
    c.onsent();
  });
  c.form.before(bar);
  send.focus();
  announce(t('voice.recording'));
}
