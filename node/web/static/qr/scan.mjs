// @ts-check
// Reading a QR code: by the camera where the browser gives one, else from a photo. No picture leaves the page.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { button, dialog, screenModules } from '../ui/parts.mjs';
import { reader } from './library.mjs';

await screenModules(); // they bring the words and the looks

const PAUSE_MS = 120; // between two looks, so that a slow phone still takes a press
const FRAME_MS = 60;
const PHOTO_MS = 3000;
const LONGEST = 1600; // pixels of a picture's side

/**
 * @param {CanvasImageSource} source
 * @param {number} width
 * @param {number} height
 */
function pixels(source, width, height) {
  const scale = Math.min(1, LONGEST / Math.max(width, height));
  const canvas = h('canvas', { width: Math.ceil(width * scale), height: Math.ceil(height * scale) });
  const pen = canvas.getContext('2d', { willReadFrequently: true });
  pen.drawImage(source, 0, 0, canvas.width, canvas.height);
  return pen.getImageData(0, 0, canvas.width, canvas.height);
}

/**
 * Opens the scanner. Gives the text of the first code that has the form, or '' when the user closes it.
 * @param {RegExp} form
 * @returns {Promise<string>}
 */
export const scan = (form) => new Promise((resolve) => {
  const video = h('video', { class: 'viewfinder', playsinline: true, hidden: true, 'aria-hidden': 'true' });
  const status = h('p', { class: 'notice', id: 'scan-status', role: 'status' });
  const say = (/** @type {string} */ words) => { if (status.textContent !== words) replace(status, icon('qr'), h('span', words)); };
  const closed = new AbortController();
  const { body, close } = dialog(t('scan.title'), { cls: 'sheet', onclose: () => { closed.abort(); resolve(''); } });
  const take = (/** @type {string} */ found) => {
    if (form.test(found)) {
      resolve(found);
      close();
    } else if (found) say(t('scan.other'));
  };
  const readPhoto = async () => {
    const [file] = picker.files;
    picker.value = '';
    const found = await Promise.all([reader(), createImageBitmap(file)]).then(([read, photo]) => read(pixels(photo, photo.width, photo.height), PHOTO_MS), () => '');
    if (found) take(found);
    else say(t('scan.none'));
  };
  const picker = h('input', { type: 'file', id: 'scan-photo', accept: 'image/*', hidden: true, onchange: readPhoto });
  replace(body, video, status, picker, h('div', { class: 'actions' }, button(t('scan.photo'), () => picker.click()), button(t('scan.by_hand'), close)));
  if (!navigator.mediaDevices?.getUserMedia) {
    say(t('scan.insecure'));
    return;
  }
  say(t('scan.hold'));
  film(video, closed.signal, take).catch(() => {
    video.hidden = true;
    say(t('scan.no_camera'));
  });
});

/**
 * Shows the camera and gives the codes that it sees, until it is told to stop.
 * @param {HTMLVideoElement} video
 * @param {AbortSignal} stop
 * @param {(found: string) => void} take
 */
async function film(video, stop, take) {
  const read = await reader();
  if (stop.aborted) return;
  const stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: 'environment', width: { ideal: 1280 } } });
  try {
    Object.assign(video, { srcObject: stream, muted: true, hidden: false });
    video.play().catch(() => {}); // it is closed before the first frame
    while (!stop.aborted) {
      if (video.videoWidth > 0) take(read(pixels(video, video.videoWidth, video.videoHeight), FRAME_MS));
      await new Promise((resolve) => { setTimeout(resolve, PAUSE_MS); });
    }
  } finally {
    stream.getTracks().forEach((track) => track.stop());
  }
}
