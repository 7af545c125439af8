// @ts-check
// Stands between the codecs and the network of a conference, and holds its keys:
// none of them ever is in the page itself. What leaves is sealed, what comes in
// is opened, and whatever cannot be is dropped.
//
//   speech   seat (4) | sealed
//   picture  VP8's own header (3, or 10 of a key frame) | lane (1) | seat (4) | sealed
//
// What stands before the sealed part is authenticated with it.
import { GroupKeys, newPair } from './group.mjs';
import { fit } from './steady.mjs';

const [SPEECH, CAMERA, SCREEN] = [0, 1, 2];
const KEY_WAIT_MS = 1000; // of a picture, for its key: a frame that is dropped costs a key frame
// The node forwards no voice that has been 70 dB under the loudest for 2 s (media/rtc/speakers.go).
const AUDIBLE = 10 ** (-69.5 / 20);
const PAUSE_FRAMES = 125; // 2.5 s

/**
 * @typedef {Uint8Array<ArrayBuffer>} Bytes
 * @typedef {{n: number, name: string, side: 'send' | 'receive', lane: number}} Track lane: of one that is received only whether it is speech
 * @typedef {{passed: number, done: number, failed: number, seat: number, lane: number, at: number}} Count seat, lane and at are of the last frame that opened
 */

const pair = newPair();
/** @type {GroupKeys | null} */
let keys = null;
let own = 0;
let silent = true;
let connection = 0;
/** @type {Record<string, Count>} of the newest connection, by track */
let counts = {};
/** @type {Map<number, number>} by seat: frames in a row that did not open */
const closed = new Map();
let long = 0;

const report = (asked = false) => postMessage({ asked, report: { n: connection, counts, long, now: performance.now(), closed: [...closed].filter(([, n]) => n > 50).map(([seat]) => seat) } });

/** The forwarder finds key frames by VP8's header. @param {Bytes} frame */
const clearOf = (frame) => (frame[0] & 1 ? 3 : 10);

/** @param {Bytes} a @param {Bytes} b */
function joined(a, b) {
  const out = new Uint8Array(a.length + b.length);
  out.set(a);
  out.set(b, a.length);
  return out;
}

/** @param {Bytes} frame @param {number} lane */
async function seal(frame, lane) {
  if (!keys || (lane === SPEECH && silent) || frame.length === 0) return null;
  const clear = lane === SPEECH ? 0 : clearOf(frame);
  const rest = lane === SPEECH ? fit(frame) : frame.subarray(clear);
  if (!rest) long++;
  if (!rest || frame.length < clear) return null;
  const head = joined(frame.subarray(0, clear), Uint8Array.from([...(lane === SPEECH ? [] : [lane]), own >>> 24, own >>> 16, own >>> 8, own]));
  return joined(head, await keys.seal(rest, { lane, metadata: head }));
}

/** @param {Bytes} frame @param {boolean} speech @param {Count} count */
async function open(frame, speech, count) {
  const clear = speech ? 0 : clearOf(frame);
  const head = frame.subarray(0, speech ? 4 : clear + 5);
  const lane = speech ? SPEECH : frame[clear];
  if (!keys || frame.length <= head.length || (!speech && lane !== CAMERA && lane !== SCREEN)) throw new Error('call: no frame of a conference');
  const seat = new DataView(head.buffer).getUint32(head.length - 4);
  if (closed.has(seat)) closed.set(seat, (closed.get(seat) ?? 0) + 1);
  const waitMs = speech || (closed.get(seat) ?? 0) > 3 ? 0 : KEY_WAIT_MS;
  const plain = await keys.open(String(seat), frame.subarray(head.length), { lane, metadata: head, waitMs });
  closed.set(seat, 0);
  const other = count.seat !== seat || count.lane !== lane;
  Object.assign(count, { seat, lane, at: performance.now() });
  if (other) report();
  return joined(frame.subarray(0, clear), plain);
}

/**
 * Follows a microphone, and tells of each frame whether the node would throw it away. Such frames stay off the air.
 * All is sent until the browser has once told a level that is audible: some tell none.
 */
function pauses() {
  let quiet = -Infinity;
  return (/** @type {{getMetadata?: () => {audioLevel?: number}}} */ frame) => {
    quiet = (frame.getMetadata?.().audioLevel ?? 0) < AUDIBLE ? quiet + 1 : 0;
    return quiet > PAUSE_FRAMES;
  };
}

/** @param {Track} track @param {ReadableStream} readable @param {WritableStream} writable @param {() => Promise<void>} [askKeyFrame] */
function stand(track, readable, writable, askKeyFrame) {
  if (track.n > connection) [connection, counts] = [track.n, {}];
  const count = { passed: 0, done: 0, failed: 0, seat: -1, lane: 0, at: 0 };
  if (track.n === connection) counts[track.name] = count;
  const paused = track.side === 'send' && track.lane === SPEECH ? pauses() : () => false;
  let gap = false;
  readable.pipeThrough(new TransformStream({
    async transform(frame, out) {
      if (count.passed++ === 0) report();
      const data = new Uint8Array(frame.data);
      const result = await (track.side === 'send' ? seal(data, track.lane) : open(data, track.lane === SPEECH, count)).catch(() => {
        count.failed++;
        gap = track.side === 'receive' && track.lane !== SPEECH;
      });
      if (!result) return; // never in the clear, and never what did not open
      if (paused(frame)) return; // sealed all the same, so that the key is ready for the next word
      if (gap) askKeyFrame?.().catch(() => {});
      gap = false;
      frame.data = result.buffer;
      count.done++;
      out.enqueue(frame);
    },
  })).pipeTo(writable).catch(() => {}); // its connection is over
}

/** @type {any} */ (self).onrtctransform = (/** @type {any} */ { transformer: t }) => stand(t.options, t.readable, t.writable, async () => t.sendKeyFrameRequest?.());

pair.then(({ key }) => postMessage({ key }));

/** @param {any} data */
async function take(data) {
  if (data.seated) {
    const { secret, key } = await pair;
    own = data.seated.seat;
    keys ??= new GroupKeys(secret, key, { ...data.seated, send: (posts) => postMessage({ posts }) });
  }
  if (data.members) {
    keys?.members(data.members);
    const seats = new Set(data.members.map((/** @type {{id: string}} */ m) => Number(m.id)));
    for (const seat of closed.keys()) if (!seats.has(seat)) closed.delete(seat);
    for (const seat of seats) closed.set(seat, closed.get(seat) ?? 0);
  }
  for (const { from, box } of data.boxes ?? []) keys?.receive(from, box);
  if ('silent' in data) {
    silent = data.silent;
    if (!silent) keys?.prepare();
  }
  if (data.code) keys?.code().then((code) => postMessage({ code, of: data.code }));
  if (data.look) report(true);
}

let turn = Promise.resolve();
self.onmessage = ({ data }) => {
  if (data.readable) stand(data, data.readable, data.writable); // from a browser without RTCRtpScriptTransform
  else turn = turn.then(() => take(data)).catch(() => {});
};
