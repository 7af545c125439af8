// @ts-check
// The worker that encrypts and decrypts a conference's frames between the codecs and the network.
// It holds the keys, which never enter the page. A frame that cannot be encrypted or decrypted is
// dropped. Frame layouts, with sizes in bytes (seat is the sender's participant number):
//
//   speech   seat (4) | sealed
//   picture  VP8's own header (3, or 10 of a key frame) | lane (1) | seat (4) | sealed
//
// The bytes before the sealed part are authenticated as associated data.
import { GroupKeys, newPair } from './group.mjs';
import { fit } from './steady.mjs';

const [SPEECH, CAMERA, SCREEN] = [0, 1, 2];
// How long a video frame waits for its decryption key. If the frame were dropped, the sender would
// have to send a new key frame (a complete picture).
const KEY_WAIT_MS = 1000;
// The node forwards no voice that has been 70 dB under the loudest for 2 s (media/rtc/speakers.go).
const AUDIBLE = 10 ** (-69.5 / 20);
const PAUSE_FRAMES = 125; // 2.5 s

/**
 * @typedef {Uint8Array<ArrayBuffer>} Bytes
 * @typedef {{n: number, name: string, side: 'send' | 'receive', lane: number}} Track n: the connection's number; lane: for a received track, only tells speech from video
 * @typedef {{passed: number, done: number, failed: number, seat: number, lane: number, at: number}} Count seat, lane and at describe the last decrypted frame
 */

const pair = newPair();
/** @type {GroupKeys | null} */
let keys = null;
let ownSeat = 0;
let silent = true;
let connection = 0;
/**
 * Frame counts of the newest connection, by track name.
 * @type {Record<string, Count>}
 */
let counts = {};
/**
 * Consecutive frames that failed to decrypt, by seat.
 * @type {Map<number, number>}
 */
const failuresBySeat = new Map();
let oversizedFrames = 0;

const report = (asked = false) => postMessage({ asked, report: { n: connection, counts, long: oversizedFrames, now: performance.now(), closed: [...failuresBySeat].filter(([, n]) => n > 50).map(([seat]) => seat) } });

/**
 * Returns the length of the VP8 header, which stays unencrypted so that the SFU can find key
 * frames.
 * @param {Bytes} frame
 */
const clearHeaderLength = (frame) => (frame[0] & 1 ? 3 : 10);

/** @param {Bytes} a @param {Bytes} b */
function concat(a, b) {
  const out = new Uint8Array(a.length + b.length);
  out.set(a);
  out.set(b, a.length);
  return out;
}

/** @param {Bytes} frame @param {number} lane */
async function seal(frame, lane) {
  if (!keys || (lane === SPEECH && silent) || frame.length === 0) return null;
  const clear = lane === SPEECH ? 0 : clearHeaderLength(frame);
  const rest = lane === SPEECH ? fit(frame) : frame.subarray(clear);
  if (!rest) oversizedFrames++;
  if (!rest || frame.length < clear) return null;
  const head = concat(frame.subarray(0, clear), Uint8Array.from([...(lane === SPEECH ? [] : [lane]), ownSeat >>> 24, ownSeat >>> 16, ownSeat >>> 8, ownSeat]));
  return concat(head, await keys.seal(rest, { lane, metadata: head }));
}

/** @param {Bytes} frame @param {boolean} speech @param {Count} count */
async function open(frame, speech, count) {
  const clear = speech ? 0 : clearHeaderLength(frame);
  const head = frame.subarray(0, speech ? 4 : clear + 5);
  const lane = speech ? SPEECH : frame[clear];
  if (!keys || frame.length <= head.length || (!speech && lane !== CAMERA && lane !== SCREEN)) throw new Error('call: no frame of a conference');
  const seat = new DataView(head.buffer).getUint32(head.length - 4);
  if (failuresBySeat.has(seat)) failuresBySeat.set(seat, (failuresBySeat.get(seat) ?? 0) + 1);
  const waitMs = speech || (failuresBySeat.get(seat) ?? 0) > 3 ? 0 : KEY_WAIT_MS;
  const plain = await keys.open(String(seat), frame.subarray(head.length), { lane, metadata: head, waitMs });
  failuresBySeat.set(seat, 0);
  const sourceChanged = count.seat !== seat || count.lane !== lane;
  Object.assign(count, { seat, lane, at: performance.now() });
  if (sourceChanged) report();
  return concat(frame.subarray(0, clear), plain);
}

/**
 * Returns a function that reports, for each microphone frame, whether the node would discard it as
 * silence. Such frames are not sent. Every frame is sent until the browser has reported an audible
 * level once, because some browsers report no levels.
 */
function newPauseDetector() {
  let quietFrames = -Infinity;
  return (/** @type {{getMetadata?: () => {audioLevel?: number}}} */ frame) => {
    quietFrames = (frame.getMetadata?.().audioLevel ?? 0) < AUDIBLE ? quietFrames + 1 : 0;
    return quietFrames > PAUSE_FRAMES;
  };
}

/**
 * Pipes a track's frames through encryption or decryption, and counts them.
 * @param {Track} track @param {ReadableStream} readable @param {WritableStream} writable @param {() => Promise<void>} [askKeyFrame]
 */
function attachTransform(track, readable, writable, askKeyFrame) {
  if (track.n > connection) {
    connection = track.n;
    counts = {};
  }
  const count = { passed: 0, done: 0, failed: 0, seat: -1, lane: 0, at: 0 };
  if (track.n === connection) counts[track.name] = count;
  const paused = track.side === 'send' && track.lane === SPEECH ? newPauseDetector() : () => false;
  let needsKeyFrame = false;
  readable.pipeThrough(new TransformStream({
    async transform(frame, out) {
      count.passed++;
      if (count.passed === 1) report();
      const data = new Uint8Array(frame.data);
      const result = await (track.side === 'send' ? seal(data, track.lane) : open(data, track.lane === SPEECH, count)).catch(() => {
        count.failed++;
        needsKeyFrame = track.side === 'receive' && track.lane !== SPEECH;
      });
      if (!result) return; // never pass on plaintext or an undecrypted frame
      // A frame of a pause is encrypted before it is dropped, which keeps the key ready for when
      // speech resumes.
      if (paused(frame)) return;
      if (needsKeyFrame) askKeyFrame?.().catch(() => {});
      needsKeyFrame = false;
      frame.data = result.buffer;
      count.done++;
      out.enqueue(frame);
    },
  })).pipeTo(writable).catch(() => {}); // the connection has closed
}

/** @type {any} */ (self).onrtctransform = (/** @type {any} */ { transformer: t }) => attachTransform(t.options, t.readable, t.writable, async () => t.sendKeyFrameRequest?.());

pair.then(({ key }) => postMessage({ key }));

/** @param {any} data */
async function handleMessage(data) {
  if (data.seated) {
    const { secret, key } = await pair;
    ownSeat = data.seated.seat;
    keys ??= new GroupKeys(secret, key, { ...data.seated, send: (posts) => postMessage({ posts }) });
  }
  if (data.members) {
    keys?.members(data.members);
    const seats = new Set(data.members.map((/** @type {{id: string}} */ m) => Number(m.id)));
    for (const seat of failuresBySeat.keys()) if (!seats.has(seat)) failuresBySeat.delete(seat);
    for (const seat of seats) failuresBySeat.set(seat, failuresBySeat.get(seat) ?? 0);
  }
  for (const { from, box } of data.boxes ?? []) keys?.receive(from, box);
  if ('silent' in data) {
    silent = data.silent;
    if (!silent) keys?.prepare();
  }
  if (data.code) keys?.code().then((code) => postMessage({ code, of: data.code }));
  if (data.look) report(true);
}

let queue = Promise.resolve();
self.onmessage = ({ data }) => {
  if (data.readable) attachTransform(data, data.readable, data.writable); // from a browser without RTCRtpScriptTransform
  else queue = queue.then(() => handleMessage(data)).catch(() => {});
};
