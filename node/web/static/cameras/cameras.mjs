// @ts-check
// Watching the cameras that send to this node. Nothing of them is sealed, and every view says so.
import { h, replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { icon } from '../lib/icons.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { button as anyButton, dialog, errorText, styles } from '../ui/parts.mjs';

/** @typedef {{name: string, live: boolean, audio: boolean, video?: string}} Camera */

/** @type {(label: string, onclick: (() => unknown) | null, attributes?: Record<string, string>) => HTMLElement} */
const button = anyButton;

const LOOK_MS = 1000;
const SILENT_LOOKS = 2; // the node reports more than twice a second, so this long a silence is a dead path
const PATIENT_LOOKS = 5;

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('cameras-styles', new URL('./cameras.css', import.meta.url).pathname),
]);

const unsealed = () => h('p', { class: 'cameras-unsealed' }, icon('warn'), t('cameras.unsealed'));

/**
 * Repeats a step while a dialog is open, and shows what it says or why it failed.
 * @param {HTMLDialogElement} el
 * @param {HTMLElement} status
 * @param {() => Promise<string>} step
 */
async function repeat(el, status, step) {
  while (el.open && el.isConnected) {
    const words = await step().catch((e) => (e?.code === 'not_allowed' ? t('cameras.guest') : errorText(e)));
    if (status.textContent !== words) status.textContent = words;
    await new Promise((resolve) => { setTimeout(resolve, LOOK_MS); });
  }
}

/** Opens the list of cameras. */
export async function open() {
  const { el, body } = dialog(t('more.cameras'), { cls: 'cameras' });
  const list = h('ul', { id: 'cameras-list' });
  const status = h('p', { role: 'status' });
  body.append(unsealed(), list, status);
  let shown = '';
  await repeat(el, status, async () => {
    /** @type {{enabled: boolean, cameras: Camera[]}} */
    const { enabled, cameras } = await call('GET', '/cameras');
    const state = JSON.stringify(cameras.map((c) => [c.name, c.live]));
    if (state !== shown) {
      shown = state;
      replace(list, ...cameras.map((c) => h('li', h('div', h('strong', c.name), h('span', t(c.live ? 'cameras.live' : 'cameras.still'))),
        c.live ? button(t('cameras.watch'), () => { watch(c); }) : null)));
    }
    if (!enabled) return t('cameras.off');
    return cameras.length ? '' : t('cameras.none');
  });
}

/**
 * Shows one camera, and connects anew whenever it or the way to it was gone.
 * @param {Camera} camera
 */
async function watch({ name, audio, video: codec }) {
  /** @type {RTCPeerConnection | undefined} */
  let pc;
  const { el, body } = dialog(name, { cls: 'cameras', onclose: () => pc?.close() });
  const video = /** @type {HTMLVideoElement} */ (h('video', { id: 'camera-picture', 'aria-label': t('cameras.picture', { name }) }));
  // The browser's own controls would offer the picture on a full screen, without the warning.
  Object.assign(video, { autoplay: true, muted: true, playsInline: true, disablePictureInPicture: true });
  const sound = button(t('cameras.sound'), () => {
    video.muted = !video.muted;
    sound.setAttribute('aria-pressed', String(!video.muted));
  }, { 'aria-pressed': 'false' });
  const status = h('p', { id: 'camera-status', role: 'status' });
  body.append(unsealed(), video, status, ...(audio ? [sound] : []));
  let [bytes, frames, silent, blank] = [0, 0, 0, 0];

  const connect = async () => {
    pc?.close();
    pc = new RTCPeerConnection({ bundlePolicy: 'max-bundle' });
    [bytes, frames, silent] = [0, 0, SILENT_LOOKS];
    video.srcObject = new MediaStream(['audio', 'video'].map((kind) => /** @type {RTCPeerConnection} */ (pc).addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
    await pc.setLocalDescription();
    const { sdp } = await call('POST', `/cameras/${encodeURIComponent(name)}/watch`, { body: { sdp: pc.localDescription?.sdp } });
    await pc.setRemoteDescription({ type: 'answer', sdp });
    silent = SILENT_LOOKS - PATIENT_LOOKS; // a handshake takes a while on a radio
  };

  await repeat(el, status, async () => {
    if (!pc || silent >= SILENT_LOOKS) {
      try {
        await connect();
      } catch (e) {
        const { code } = /** @type {{code?: string}} */ (e);
        if (code === 'wrong_state' || code === 'not_found') return t('cameras.still');
        if (code === 'bad_request') return t('cameras.codec');
        throw e;
      }
    }
    const before = { bytes, frames };
    (await pc?.getStats())?.forEach((s) => {
      if (s.type === 'candidate-pair' && s.nominated) bytes = Math.max(bytes, s.bytesReceived ?? 0);
      if (s.type === 'inbound-rtp' && s.kind === (codec ? 'video' : 'audio')) frames = s.framesDecoded ?? s.packetsReceived;
    });
    silent = bytes > before.bytes && pc?.connectionState === 'connected' ? 0 : silent + 1;
    blank = frames > before.frames ? 0 : blank + 1;
    if (blank > PATIENT_LOOKS) return t('cameras.blocked');
    return blank > (frames ? 2 : 0) ? t('cameras.waiting') : '';
  });
  pc?.close();
}
