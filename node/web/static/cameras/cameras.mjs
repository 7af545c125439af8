// @ts-check
// Lists and plays the cameras that stream to this node. Their streams are not end-to-end encrypted,
// and every view says so.
import { h, replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { icon } from '../lib/icons.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { button as anyButton, dialog, errorText, styles } from '../ui/parts.mjs';

/** @typedef {{name: string, live: boolean, audio: boolean, video?: string}} Camera */

/** @type {(label: string, onclick: (() => unknown) | null, attributes?: Record<string, string>) => HTMLElement} */
const button = anyButton;

const POLL_MS = 1000;
// The node sends more than twice a second, so this many polls without a byte mean a dead
// connection.
const MAX_SILENT_POLLS = 2;
/** polls allowed for a handshake or the next frame */
const GRACE_POLLS = 5;

/** Loads this module's translations and style sheet. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('cameras-styles', new URL('./cameras.css', import.meta.url).pathname),
]);

const unencryptedWarning = () => h('p', { class: 'cameras-unsealed' }, icon('warn'), t('cameras.unsealed'));

/**
 * Calls step() every POLL_MS while the dialog `el` is open, and shows its result or error in the
 * element `status`.
 * @param {HTMLDialogElement} el
 * @param {HTMLElement} status
 * @param {() => Promise<string>} step
 */
async function pollWhileOpen(el, status, step) {
  while (el.open && el.isConnected) {
    const words = await step().catch((e) => (e?.code === 'not_allowed' ? t('cameras.guest') : errorText(e)));
    if (status.textContent !== words) status.textContent = words;
    await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
  }
}

/** Opens the list of cameras. */
export async function open() {
  const { el, body } = dialog(t('more.cameras'), { cls: 'cameras' });
  const list = h('ul', { id: 'cameras-list' });
  const status = h('p', { role: 'status' });
  body.append(unencryptedWarning(), list, status);
  let shown = '';
  await pollWhileOpen(el, status, async () => {
    /** @type {{enabled: boolean, cameras: Camera[]}} */
    const { enabled, cameras } = await call('GET', '/cameras');
    const state = JSON.stringify(cameras.map((c) => [c.name, c.live]));
    if (state !== shown) {
      shown = state;
      replace(list, ...cameras.map((c) => h('li', h('div', h('strong', c.name), h('span', t(c.live ? 'cameras.live' : 'cameras.still'))),
        c.live ? button(t('cameras.watch'), () => { showCamera(c); }) : null)));
    }
    if (!enabled) return t('cameras.off');
    return cameras.length ? '' : t('cameras.none');
  });
}

/**
 * Plays one camera in a dialog, and reconnects whenever the stream or the connection is lost.
 * @param {Camera} camera
 */
async function showCamera({ name, audio, video: codec }) {
  /** @type {RTCPeerConnection | undefined} */
  let pc;
  const { el, body } = dialog(name, { cls: 'cameras', onclose: () => pc?.close() });
  const video = /** @type {HTMLVideoElement} */ (h('video', { id: 'camera-picture', 'aria-label': t('cameras.picture', { name }) }));
  // No native controls: they offer full screen, which would hide the warning.
  Object.assign(video, { autoplay: true, muted: true, playsInline: true, disablePictureInPicture: true });
  const sound = button(t('cameras.sound'), () => {
    video.muted = !video.muted;
    sound.setAttribute('aria-pressed', String(!video.muted));
  }, { 'aria-pressed': 'false' });
  const status = h('p', { id: 'camera-status', role: 'status' });
  body.append(unencryptedWarning(), video, status, ...(audio ? [sound] : []));
  let bytes = 0;
  let frames = 0;
  let silentPolls = 0;
  let framelessPolls = 0;

  const connect = async () => {
    pc?.close();
    pc = new RTCPeerConnection({ bundlePolicy: 'max-bundle' });
    bytes = 0;
    frames = 0;
    silentPolls = MAX_SILENT_POLLS;
    video.srcObject = new MediaStream(['audio', 'video'].map((kind) => /** @type {RTCPeerConnection} */ (pc).addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
    await pc.setLocalDescription();
    const { sdp } = await call('POST', `/cameras/${encodeURIComponent(name)}/watch`, { body: { sdp: pc.localDescription?.sdp } });
    await pc.setRemoteDescription({ type: 'answer', sdp });
    silentPolls = MAX_SILENT_POLLS - GRACE_POLLS; // a handshake takes a while on a radio
  };

  await pollWhileOpen(el, status, async () => {
    if (!pc || silentPolls >= MAX_SILENT_POLLS) {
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
    silentPolls = bytes > before.bytes && pc?.connectionState === 'connected' ? 0 : silentPolls + 1;
    framelessPolls = frames > before.frames ? 0 : framelessPolls + 1;
    if (framelessPolls > GRACE_POLLS) return t('cameras.blocked');
    return framelessPolls > (frames ? 2 : 0) ? t('cameras.waiting') : '';
  });
  pc?.close();
}
