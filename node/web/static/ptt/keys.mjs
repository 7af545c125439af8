// @ts-check
// What presses: the big key on the screen, the keyboard, and a headset's button.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { kept } from '../voice/nets.mjs';
import { nets, now, press, release } from './nets.mjs';

const QUIET_SECONDS = 10; // browsers give the button only to longer sounds
const QUIET_RATE = 8000;

let down = ''; // the code of the key, or 'pointer'

function letGo() {
  if (down) release();
  down = '';
}

/** For buttons that tell a click and no holding: one begins, the next ends. @param {string} [to] */
const toggle = (to) => (now.turn?.held ? release() : press(to));

/** Makes a button speak while it is held. @param {HTMLElement} key @param {string} to */
export function holdable(key, to) {
  key.addEventListener('pointerdown', (e) => {
    if (e.button !== 0) return;
    key.setPointerCapture(e.pointerId); // a thumb wanders
    down = 'pointer';
    press(to);
  });
  // Chromium holds other work back for 100 ms after a touch that may become a gesture, the node's answer too.
  key.addEventListener('touchstart', (e) => { if (e.cancelable) e.preventDefault(); }, { passive: false });
  key.addEventListener('lostpointercapture', letGo);
  key.addEventListener('contextmenu', (e) => e.preventDefault());
  key.addEventListener('click', (e) => { if (e.detail === 0) toggle(to); }); // of a screen reader or a switch
}

/** @param {KeyboardEvent} e */
function speaks(e) {
  if (e.ctrlKey || e.metaKey || e.altKey || nets.size === 0) return false;
  const target = e.target instanceof Element ? e.target : document.body;
  if (e.code === 'F8' || (target.id === 'net-talk' && ['Space', 'Enter'].includes(e.code))) return true;
  return e.code === 'Space' && !target.closest('input, textarea, button, summary, dialog, [role]:not([role="region"], [role="log"])');
}

addEventListener('keydown', (e) => {
  if (e.code !== down && !speaks(e)) return;
  e.preventDefault();
  if (e.repeat || down) return;
  down = e.code;
  press();
}, true);

addEventListener('keyup', (e) => {
  if (e.code !== down) return;
  e.preventDefault();
  letGo();
}, true);

addEventListener('pointerup', () => { if (down === 'pointer') letGo(); }, true); // the key may have left the screen
addEventListener('blur', letGo); // its release would go to another window

/** @type {HTMLAudioElement | null} */
let quiet = null;

/** A sound of nothing, in WAV. */
function silence() {
  const wav = new DataView(new Uint8Array(44 + QUIET_SECONDS * QUIET_RATE).fill(128).buffer);
  const word = (/** @type {string} */ s) => [...s].reduceRight((n, c) => n * 256 + c.charCodeAt(0), 0);
  [word('RIFF'), wav.byteLength - 8, word('WAVE'), word('fmt '), 16, 0x10001, QUIET_RATE, QUIET_RATE, 0x80001, word('data'), wav.byteLength - 44]
    .forEach((v, i) => wav.setUint32(4 * i, v, true));
  return URL.createObjectURL(new Blob([wav], { type: 'audio/wav' }));
}

/** Takes the headset's button or gives it back. It goes to the page that plays something. */
export function followHeadset() {
  const wanted = kept.headset && nets.size > 0 && 'mediaSession' in navigator;
  if (wanted !== (quiet !== null)) {
    for (const action of /** @type {const} */ (['play', 'pause'])) navigator.mediaSession.setActionHandler(action, wanted ? () => toggle() : null);
    navigator.mediaSession.metadata = wanted ? new MediaMetadata({ title: t('voice.net') }) : null; // no name: locked screens show it
    quiet?.pause();
    URL.revokeObjectURL(quiet?.src ?? '');
    quiet = wanted ? h('audio', { src: silence(), loop: true }) : null;
  }
  if (quiet?.paused) quiet.play().catch(() => {}); // after the next touch
}
