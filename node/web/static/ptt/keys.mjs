// @ts-check
// Push-to-talk inputs: the on-screen talk button, the keyboard, and a headset's button.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { kept } from '../voice/nets.mjs';
import { nets, now, press, release } from './nets.mjs';

const SILENCE_SECONDS = 10; // browsers route media buttons only to longer sounds
const SILENCE_SAMPLE_RATE = 8000;

let heldInput = ''; // the held key's code, 'pointer', or ''

function releaseInput() {
  if (heldInput) release();
  heldInput = '';
}

/**
 * Handles an input that reports clicks but not holding: one click starts talking and the next
 * stops.
 * @param {string} [to]
 */
const toggle = (to) => (now.turn?.held ? release() : press(to));

/**
 * Makes a button transmit while it is held. `to` is the group's address.
 * @param {HTMLElement} talkButton @param {string} to
 */
export function holdable(talkButton, to) {
  talkButton.addEventListener('pointerdown', (e) => {
    if (e.button !== 0) return;
    talkButton.setPointerCapture(e.pointerId); // the thumb may slide off the button
    heldInput = 'pointer';
    press(to);
  });
  // After a touch that may become a gesture, Chromium delays other work by 100 ms, including the
  // node's reply.
  talkButton.addEventListener('touchstart', (e) => { if (e.cancelable) e.preventDefault(); }, { passive: false });
  talkButton.addEventListener('lostpointercapture', releaseInput);
  talkButton.addEventListener('contextmenu', (e) => e.preventDefault());
  // A click without a pointer comes from a screen reader or switch access.
  talkButton.addEventListener('click', (e) => { if (e.detail === 0) toggle(to); });
}

/** @param {KeyboardEvent} e */
function isTalkKey(e) {
  if (e.ctrlKey || e.metaKey || e.altKey || nets.size === 0) return false;
  const target = e.target instanceof Element ? e.target : document.body;
  if (e.code === 'F8' || (target.id === 'net-talk' && ['Space', 'Enter'].includes(e.code))) return true;
  return e.code === 'Space' && !target.closest('input, textarea, button, summary, dialog, [role]:not([role="region"], [role="log"])');
}

addEventListener('keydown', (e) => {
  if (e.code !== heldInput && !isTalkKey(e)) return;
  e.preventDefault();
  if (e.repeat || heldInput) return;
  heldInput = e.code;
  press();
}, true);

addEventListener('keyup', (e) => {
  if (e.code !== heldInput) return;
  e.preventDefault();
  releaseInput();
}, true);

// Listen on the window, because the button may have been removed while it was held.
addEventListener('pointerup', () => { if (heldInput === 'pointer') releaseInput(); }, true);
addEventListener('blur', releaseInput); // the release would go to another window

/** @type {HTMLAudioElement | null} */
let silentLoop = null;

/** Returns the URL of a silent WAV file. */
function silentWavURL() {
  const wav = new DataView(new Uint8Array(44 + SILENCE_SECONDS * SILENCE_SAMPLE_RATE).fill(128).buffer);
  const fourCC = (/** @type {string} */ s) => [...s].reduceRight((n, c) => n * 256 + c.charCodeAt(0), 0);
  [fourCC('RIFF'), wav.byteLength - 8, fourCC('WAVE'), fourCC('fmt '), 16, 0x10001, SILENCE_SAMPLE_RATE, SILENCE_SAMPLE_RATE, 0x80001, fourCC('data'), wav.byteLength - 44]
    .forEach((v, i) => wav.setUint32(4 * i, v, true));
  return URL.createObjectURL(new Blob([wav], { type: 'audio/wav' }));
}

/**
 * Claims or releases the headset's button as the setting requires. Browsers report that button's
 * presses to the page that is playing audio, so this page plays silence in a loop.
 */
export function followHeadset() {
  const wanted = kept.headset && nets.size > 0 && 'mediaSession' in navigator;
  if (wanted !== (silentLoop !== null)) {
    for (const action of /** @type {const} */ (['play', 'pause'])) navigator.mediaSession.setActionHandler(action, wanted ? () => toggle() : null);
    // No group name, because lock screens show the metadata.
    navigator.mediaSession.metadata = wanted ? new MediaMetadata({ title: t('voice.net') }) : null;
    silentLoop?.pause();
    URL.revokeObjectURL(silentLoop?.src ?? '');
    silentLoop = wanted ? h('audio', { src: silentWavURL(), loop: true }) : null;
  }
  if (silentLoop?.paused) silentLoop.play().catch(() => {}); // if blocked, a later call tries again
}
