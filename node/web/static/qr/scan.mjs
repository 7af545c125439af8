// @ts-check
// Scans a QR code with the camera if the browser offers one, or from a photo. No image leaves the
// page.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { button, dialog, screenModules } from '../ui/parts.mjs';
import { reader } from './library.mjs';

await screenModules(); // they load the translations and styles

const PAUSE_MS = 120; // between attempts, so that a slow phone stays responsive
const FRAME_MS = 60;
const PHOTO_MS = 3000;
const MAX_SIDE = 1600; // pixels

/**
 * @param {CanvasImageSource} source
 * @param {number} width
 * @param {number} height
 */
function pixels(source, width, height) {
  const scale = Math.min(1, MAX_SIDE / Math.max(width, height));
  const canvas = h('canvas', { width: Math.ceil(width * scale), height: Math.ceil(height * scale) });
  const context = canvas.getContext('2d', { willReadFrequently: true });
  context.drawImage(source, 0, 0, canvas.width, canvas.height);
  return context.getImageData(0, 0, canvas.width, canvas.height);
}

/**
 * Opens the scanner. Resolves to the text of the first code that matches `pattern`, or to '' if the
 * user closes the scanner.
 * @param {RegExp} pattern
 * @returns {Promise<string>}
 */
export const scan = (pattern) => new Promise((resolve) => {
  const video = h('video', { class: 'viewfinder', playsinline: true, hidden: true, 'aria-hidden': 'true' });
  const status = h('p', { class: 'notice', id: 'scan-status', role: 'status' });
  const showStatus = (/** @type {string} */ words) => { if (status.textContent !== words) replace(status, icon('qr'), h('span', words)); };
  const closed = new AbortController();
  const { body, close } = dialog(t('scan.title'), { cls: 'sheet', onclose: () => { closed.abort(); resolve(''); } });
  const onCode = (/** @type {string} */ found) => {
    if (pattern.test(found)) {
      resolve(found);
      close();
    } else if (found) showStatus(t('scan.other'));
  };
  const readPhoto = async () => {
    const [file] = picker.files;
    picker.value = '';
    const found = await Promise.all([reader(), createImageBitmap(file)]).then(([read, photo]) => read(pixels(photo, photo.width, photo.height), PHOTO_MS), () => '');
    if (found) onCode(found);
    else showStatus(t('scan.none'));
  };
  const picker = h('input', { type: 'file', id: 'scan-photo', accept: 'image/*', hidden: true, onchange: readPhoto });
  replace(body, video, status, picker, h('div', { class: 'actions' }, button(t('scan.photo'), () => picker.click()), button(t('scan.by_hand'), close)));
  if (!navigator.mediaDevices?.getUserMedia) {
    showStatus(t('scan.insecure'));
    return;
  }
  showStatus(t('scan.hold'));
  scanCamera(video, closed.signal, onCode).catch(() => {
    video.hidden = true;
    showStatus(t('scan.no_camera'));
  });
});

/**
 * Shows the camera, and passes each frame's decoded text to onCode() until the signal `stop` is
 * aborted.
 * @param {HTMLVideoElement} video
 * @param {AbortSignal} stop
 * @param {(found: string) => void} onCode
 */
async function scanCamera(video, stop, onCode) {
  const read = await reader();
  if (stop.aborted) return;
  const stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: 'environment', width: { ideal: 1280 } } });
  try {
    Object.assign(video, { srcObject: stream, muted: true, hidden: false });
    video.play().catch(() => {}); // fails if closed before the first frame
    while (!stop.aborted) {
      if (video.videoWidth > 0) onCode(read(pixels(video, video.videoWidth, video.videoHeight), FRAME_MS));
      await new Promise((resolve) => { setTimeout(resolve, PAUSE_MS); });
    }
  } finally {
    stream.getTracks().forEach((track) => track.stop());
  }
}
