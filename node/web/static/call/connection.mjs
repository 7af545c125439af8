// @ts-check
// A page's connection with its node in a conference: what it sends, the slots
// in which it hears and sees, and the watch over both. Nothing is sent or played
// before the worker has counted a frame of that very track; media.mjs says why.
import { h } from '../lib/dom.mjs';
import { alone, flowOf, scripted, stand, within } from './media.mjs';
import { steady } from './steady.mjs';

const VOICES = 3;
const PICTURES = 4;
const WATCH_MS = 200;
const UNSEALED_MS = 500; // packets past the worker, for so long
const MAX_UNSEALED = 1; // connections made anew for it
const STILL_MS = 1500; // without a byte from the node, which sends some twice a second
const BLOCKED_MS = 5000; // for a connection to come about
const ASK_MS = 2500; // for the node's answer, and as much more with each try
const AGAIN_MS = 500;
const VOICE_MS = 400; // since the last frame, for somebody to count as speaking
const PICTURE_MS = 6000; // a screen that stands still sends few frames
const AUDIBLE = 0.02;
const LANES = /** @type {const} */ (['microphone', 'camera', 'screen']);
const ENCODINGS = {
  microphone: undefined,
  camera: [{ rid: 'l', scaleResolutionDownBy: 2, maxBitrate: 100_000, maxFramerate: 15 }, { rid: 'h', maxBitrate: 700_000 }],
  screen: [{ maxBitrate: 1_000_000, maxFramerate: 10 }],
};

/**
 * @typedef {typeof LANES[number]} Source
 * @typedef {'connecting' | 'connected' | 'again' | 'blocked' | 'alone' | 'unsealed' | 'old'} Stage the last two are for good
 * @typedef {{n: number, counts: Record<string, import('./groupworker.mjs').Count>, long: number, now: number, closed: number[]}} Report
 * @typedef {{name: string, el: HTMLMediaElement, end?: RTCRtpTransceiver}} Slot
 */

export class Connection {
  /** @type {Stage} */
  stage = 'connecting';
  /** @type {Partial<Record<Source, MediaStreamTrack | null>>} */
  tracks = {};
  /** @type {Slot[]} */
  voices = Array.from({ length: VOICES }, (_, i) => ({ name: `voice${i}`, el: h('audio', { autoplay: true }) }));
  /** @type {Slot[]} */
  pictures = Array.from({ length: PICTURES }, (_, i) => ({ name: `picture${i}`, el: h('video', { autoplay: true, playsinline: true }) }));
  /** @type {Report} */
  report = { n: 0, counts: {}, long: 0, now: 0, closed: [] };
  /** What the browser counts, for tests and the curious. */
  figures = { energy: 0, decoded: 0, level: 0, protocol: '' };
  /** @type {Partial<Record<Source, RTCRtpTransceiver>>} */
  #senders = {};
  /** @type {RTCPeerConnection[]} the newest last */
  #all = [];
  #n = 0;
  #tries = 0;
  #unsealed = 0;
  #silent = true;
  #closed = false;
  #watch = { begun: 0, answered: Infinity, bytes: 0, moved: 0, looks: 0 };
  #counting = () => {};
  #timer = 0;
  #o;

  /** @param {{worker: Worker, speaks: boolean, exchange: (sdp: string) => Promise<string>, changed: () => void}} options */
  constructor(options) {
    this.#o = options;
    for (const { el } of [...this.voices, ...this.pictures]) el.muted = true;
    addEventListener('click', this.#play); // a browser may want a touch before it plays
    addEventListener('online', this.again);
  }

  get connections() { return this.#n; }

  /** Connects anew, as after a change of address. */
  again = () => {
    if (this.#closed) return;
    clearTimeout(this.#timer);
    if (this.stage === 'connected') this.#set('again');
    this.#timer = setTimeout(() => this.#connect(), Math.max(0, this.#watch.begun + AGAIN_MS - performance.now()));
    this.#watch = { ...this.#watch }; // what still runs for the old one finds that it is late
  };

  #play = () => { for (const { el } of [...this.voices, ...this.pictures]) if (el.paused && el.srcObject) el.play().catch(() => {}); };

  /** @param {Stage} stage */
  #set(stage) {
    this.stage = stage;
    if (stage === 'unsealed' || stage === 'old') this.close();
    this.#o.changed();
  }

  async #connect() {
    const pc = new RTCPeerConnection(/** @type {RTCConfiguration} */ ({ iceServers: [], bundlePolicy: 'max-bundle', encodedInsertableStreams: !scripted() }));
    const watch = { begun: performance.now(), answered: Infinity, bytes: 0, moved: 0, looks: 0 };
    const n = ++this.#n;
    this.#watch = watch;
    this.#all.splice(1).forEach((old) => old.close()); // tries that came to nothing
    this.#all.push(pc);
    this.#gate();
    try {
      for (const [lane, source] of this.#o.speaks ? LANES.entries() : []) {
        const end = add(pc, lane ? 'video' : 'audio', { direction: 'sendonly', sendEncodings: ENCODINGS[source] });
        stand(this.#o.worker, end.sender, { n, name: source, side: 'send', lane });
        end.sender.replaceTrack(this.tracks[source] ?? null).catch(() => {});
        this.#senders[source] = end;
      }
      for (const [lane, slots] of [this.voices, this.pictures].entries()) {
        for (const slot of slots) {
          slot.end = add(pc, lane ? 'video' : 'audio', { direction: 'recvonly' });
          stand(this.#o.worker, slot.end.receiver, { n, name: slot.name, side: 'receive', lane });
          slot.el.srcObject = new MediaStream([slot.end.receiver.track]);
        }
      }
      this.#play();
      await pc.setLocalDescription();
      const answer = await within(ASK_MS * Math.min(4, ++this.#tries + (n === 1 ? 3 : 0)), this.#o.exchange(pc.localDescription?.sdp ?? ''));
      if (watch !== this.#watch) return;
      this.#all.splice(0, this.#all.length - 1).forEach((old) => old.close());
      await pc.setRemoteDescription({ type: 'answer', sdp: steady(answer, true) });
      watch.answered = performance.now();
      if (alone(answer)) this.#set('alone');
      while (watch === this.#watch) {
        const [asked, stats] = [performance.now(), await pc.getStats()];
        await new Promise((resolve) => { // a worker that is late is not judged by old counts
          this.#counting = () => resolve(null);
          this.#o.worker.postMessage({ look: true });
        });
        this.#look(pc, asked, stats, watch);
        await new Promise((resolve) => { setTimeout(resolve, WATCH_MS); });
      }
    } catch {
      if (watch === this.#watch) this.again();
    }
  }

  /** @param {RTCPeerConnection} pc @param {number} now before the stats were asked for: a page that is late is not judged by old ones @param {RTCStatsReport} stats @param {{answered: number, bytes: number, moved: number, looks: number}} watch looks: in a row that found frames past the worker */
  #look(pc, now, stats, watch) {
    if (watch !== this.#watch) return;
    const flow = flowOf(stats);
    if (flow.bytes !== watch.bytes || pc.connectionState !== 'connected') Object.assign(watch, { bytes: flow.bytes, moved: performance.now() });
    watch.looks = this.#bypassed(stats) ? watch.looks + 1 : 0;
    if (watch.looks === 0 && now - watch.answered > BLOCKED_MS) this.#unsealed = 0;
    this.figures.protocol = flow.protocol;
    if (watch.looks * WATCH_MS > UNSEALED_MS) {
      if (++this.#unsealed > MAX_UNSEALED) this.#set('unsealed');
      this.again();
    } else if (this.report.long > 25 + (this.#count('microphone')?.passed ?? Infinity) / 10 && this.#n === 1) {
      this.#set('old');
    } else if (pc.connectionState === 'connected' && now - watch.moved < STILL_MS) {
      this.#tries = 0;
      if (this.stage !== 'connected') this.#set('connected');
    } else if (this.stage === 'connected' || pc.connectionState === 'failed') {
      this.again();
    } else if (now - watch.answered > BLOCKED_MS) {
      if (this.stage === 'connecting') this.#set('blocked');
      this.again();
    }
  }

  /** Whether some track has frames that the worker was never given. @param {RTCStatsReport} stats */
  #bypassed(stats) {
    const names = new Map([...this.voices, ...this.pictures].map((slot) => [slot.end?.mid, slot.name]));
    for (const source of LANES) names.set(this.#senders[source]?.mid, source);
    Object.assign(this.figures, { energy: 0, decoded: 0 });
    let past = false;
    stats.forEach((s) => {
      if (s.type === 'media-source' && s.kind === 'audio') this.figures.level = s.audioLevel ?? 0;
      if (s.type !== 'inbound-rtp' && s.type !== 'outbound-rtp') return;
      this.figures.energy += s.totalAudioEnergy ?? 0;
      this.figures.decoded += s.framesDecoded ?? 0;
      const frames = s.kind === 'audio' ? s.packetsReceived ?? s.packetsSent : s.framesDecoded ?? s.framesSent;
      const name = s.mid && names.get(s.mid);
      past ||= Boolean(name) && frames > 0 && !this.#count(name)?.passed;
    });
    return past;
  }

  /** @param {string} name */
  #count(name) { return this.report.n === this.#n ? this.report.counts[name] : undefined; }

  /** Opens what the worker is known to stand in, and nothing else. */
  #gate() {
    for (const source of LANES) {
      const track = this.tracks[source];
      if (track) track.enabled = Boolean(this.#count(source)?.passed) && !(source === 'microphone' && this.#silent);
    }
    for (const { name, el } of this.voices) {
      const muted = this.#closed || !this.#count(name)?.passed;
      if (el.muted && !muted) queueMicrotask(this.#play);
      el.muted = muted;
    }
  }

  /** Takes what the worker counts. @param {Report} report @param {boolean} asked for, not sent by itself */
  counted(report, asked) {
    this.report = report;
    if (asked) this.#counting();
    this.#gate();
    this.#o.changed();
  }

  /** Sends a track from now on, or with null none. @param {Source} source @param {MediaStreamTrack | null} track */
  send(source, track) {
    this.tracks[source]?.stop();
    this.tracks[source] = track;
    this.#gate();
    if (this.#closed) track?.stop();
    else this.#senders[source]?.sender.replaceTrack(track).catch(() => {}); // the next connection takes it
  }

  /** @param {boolean} silent */
  silence(silent) {
    if (silent !== this.#silent) this.#o.worker.postMessage({ silent });
    this.#silent = silent;
    this.#gate();
  }

  /** Whether the own microphone has a voice. */
  get audible() { return !this.#silent && this.figures.level > AUDIBLE; }

  /** The seats that are heard now. */
  speaking() {
    return this.voices.flatMap(({ name }) => this.#lately(name, VOICE_MS)?.seat ?? []);
  }

  /** The element that shows a seat's camera or screen. @param {number} seat @param {Source} source */
  picture(seat, source) {
    const at = (/** @type {Slot} */ slot) => {
      const count = this.#lately(slot.name, PICTURE_MS);
      return count?.seat === seat && LANES[count.lane] === source ? count.at : 0;
    };
    return this.pictures.filter(at).sort((a, b) => at(b) - at(a))[0]?.el;
  }

  /** @param {string} name @param {number} ms */
  #lately(name, ms) {
    const count = this.#count(name);
    return count && count.seat >= 0 && this.report.now - count.at < ms ? count : undefined;
  }

  close() {
    this.#closed = true;
    this.#watch = { ...this.#watch };
    clearTimeout(this.#timer);
    removeEventListener('click', this.#play);
    removeEventListener('online', this.again);
    for (const source of LANES) this.send(source, null);
    this.#all.splice(0).forEach((pc) => pc.close());
    for (const { el } of [...this.voices, ...this.pictures]) el.srcObject = null;
  }
}

/** Adds a section with the one codec of its kind, which keeps the offer small. @param {RTCPeerConnection} pc @param {'audio' | 'video'} kind @param {RTCRtpTransceiverInit} how */
function add(pc, kind, how) {
  const end = pc.addTransceiver(kind, how);
  end.setCodecPreferences?.(RTCRtpReceiver.getCapabilities(kind)?.codecs.filter((c) => /\/(opus|vp8|rtx)$/i.test(c.mimeType)) ?? []);
  return end;
}
