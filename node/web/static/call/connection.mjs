// @ts-check
// The WebRTC connection between this page and its node during a conference: the outgoing tracks, a
// fixed set of slots for incoming audio and video, and a watchdog that reconnects.
//
// No track is sent or played until the encryption worker has counted a frame of that track, which
// proves that its frames pass through the worker. See media.mjs for the reason.
import { h } from '../lib/dom.mjs';
import { alone, flowOf, scripted, stand, within } from './media.mjs';
import { steady } from './steady.mjs';

const VOICES = 3;
const PICTURES = 4;
const WATCH_MS = 200;
const UNSEALED_MS = 500; // how long frames may bypass the worker before a reconnect
const MAX_UNSEALED = 1; // reconnects for that reason before giving up
const STALL_MS = 1500; // without a byte from the node, which sends twice a second
const BLOCKED_MS = 5000; // time allowed for connecting
const ANSWER_TIMEOUT_MS = 2500; // for the node's SDP answer; grows by this much with each try
/** minimum time between connection attempts */
const RECONNECT_MS = 500;
const VOICE_MS = 400; // a participant counts as speaking this long after a frame
const PICTURE_MS = 6000; // a static shared screen sends few frames
const AUDIBLE = 0.02;
const LANES = /** @type {const} */ (['microphone', 'camera', 'screen']);
const ENCODINGS = {
  microphone: undefined,
  camera: [{ rid: 'l', scaleResolutionDownBy: 2, maxBitrate: 100_000, maxFramerate: 15 }, { rid: 'h', maxBitrate: 700_000 }],
  screen: [{ maxBitrate: 1_000_000, maxFramerate: 10 }],
};

/**
 * A Source is an outgoing track. Stage is the connection's state: 'again' means reconnecting,
 * 'blocked' that the first attempt timed out, 'unsealed' that frames bypass the encryption worker,
 * and 'old' that the browser's audio frames are too large to pad. A Report holds the worker's frame
 * counts for connection number `n`. A Slot plays one incoming track.
 * @typedef {typeof LANES[number]} Source
 * @typedef {'connecting' | 'connected' | 'again' | 'blocked' | 'alone' | 'unsealed' | 'old'} Stage the last two are final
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
  /** Figures from the browser's WebRTC statistics, for tests and debugging. */
  figures = { energy: 0, decoded: 0, level: 0, protocol: '' };
  /** @type {Partial<Record<Source, RTCRtpTransceiver>>} */
  #senders = {};
  /** @type {RTCPeerConnection[]} the newest last */
  #peerConnections = [];
  #connectionNumber = 0;
  #tries = 0;
  #bypassCount = 0;
  #silent = true;
  #closed = false;
  // The watchdog's record of the current connection: when it was begun, when the node answered, the
  // byte count and when that last changed, and the number of consecutive checks that found frames
  // bypassing the worker.
  #watch = { begun: 0, answered: Infinity, bytes: 0, moved: 0, looks: 0 };
  #onReport = () => {};
  #timer = 0;
  #options;

  /** @param {{worker: Worker, speaks: boolean, exchange: (sdp: string) => Promise<string>, changed: () => void}} options */
  constructor(options) {
    this.#options = options;
    for (const { el } of [...this.voices, ...this.pictures]) el.muted = true;
    addEventListener('click', this.#play); // autoplay may need a user gesture
    addEventListener('online', this.again);
  }

  get connections() { return this.#connectionNumber; }

  /** Reconnects, for example after an address change. */
  again = () => {
    if (this.#closed) return;
    clearTimeout(this.#timer);
    if (this.stage === 'connected') this.#setStage('again');
    this.#timer = setTimeout(() => this.#connect(), Math.max(0, this.#watch.begun + RECONNECT_MS - performance.now()));
    // A new object makes the old connection's pending work see that it is stale.
    this.#watch = { ...this.#watch };
  };

  #play = () => { for (const { el } of [...this.voices, ...this.pictures]) if (el.paused && el.srcObject) el.play().catch(() => {}); };

  /** @param {Stage} stage */
  #setStage(stage) {
    this.stage = stage;
    if (stage === 'unsealed' || stage === 'old') this.close();
    this.#options.changed();
  }

  async #connect() {
    const pc = new RTCPeerConnection(/** @type {RTCConfiguration} */ ({ iceServers: [], bundlePolicy: 'max-bundle', encodedInsertableStreams: !scripted() }));
    const watch = { begun: performance.now(), answered: Infinity, bytes: 0, moved: 0, looks: 0 };
    this.#connectionNumber++;
    const n = this.#connectionNumber;
    this.#watch = watch;
    this.#peerConnections.splice(1).forEach((old) => old.close()); // failed attempts
    this.#peerConnections.push(pc);
    this.#gateTracks();
    try {
      for (const [lane, source] of this.#options.speaks ? LANES.entries() : []) {
        const transceiver = addTransceiver(pc, lane ? 'video' : 'audio', { direction: 'sendonly', sendEncodings: ENCODINGS[source] });
        stand(this.#options.worker, transceiver.sender, { n, name: source, side: 'send', lane });
        transceiver.sender.replaceTrack(this.tracks[source] ?? null).catch(() => {});
        this.#senders[source] = transceiver;
      }
      for (const [lane, slots] of [this.voices, this.pictures].entries()) {
        for (const slot of slots) {
          slot.end = addTransceiver(pc, lane ? 'video' : 'audio', { direction: 'recvonly' });
          stand(this.#options.worker, slot.end.receiver, { n, name: slot.name, side: 'receive', lane });
          slot.el.srcObject = new MediaStream([slot.end.receiver.track]);
        }
      }
      this.#play();
      await pc.setLocalDescription();
      this.#tries++;
      const answer = await within(ANSWER_TIMEOUT_MS * Math.min(4, this.#tries + (n === 1 ? 3 : 0)), this.#options.exchange(pc.localDescription?.sdp ?? ''));
      if (watch !== this.#watch) return;
      this.#peerConnections.splice(0, this.#peerConnections.length - 1).forEach((old) => old.close());
      await pc.setRemoteDescription({ type: 'answer', sdp: steady(answer, true) });
      watch.answered = performance.now();
      if (alone(answer)) this.#setStage('alone');
      while (watch === this.#watch) {
        const asked = performance.now();
        const stats = await pc.getStats();
        await new Promise((resolve) => { // wait for fresh counts, so that a slow worker is not misjudged
          this.#onReport = () => resolve(null);
          this.#options.worker.postMessage({ look: true });
        });
        this.#checkHealth(pc, asked, stats, watch);
        await new Promise((resolve) => { setTimeout(resolve, WATCH_MS); });
      }
    } catch {
      if (watch === this.#watch) this.again();
    }
  }

  /**
   * One watchdog check: updates the stage, and reconnects if the connection has stalled or frames
   * bypass the worker.
   * @param {RTCPeerConnection} pc
   * @param {number} now the time before stats was requested, so that a delayed page sees no false stall
   * @param {RTCStatsReport} stats
   * @param {{answered: number, bytes: number, moved: number, looks: number}} watch looks counts
   *   consecutive checks that found frames bypassing the worker
   */
  #checkHealth(pc, now, stats, watch) {
    if (watch !== this.#watch) return;
    const flow = flowOf(stats);
    if (flow.bytes !== watch.bytes || pc.connectionState !== 'connected') Object.assign(watch, { bytes: flow.bytes, moved: performance.now() });
    watch.looks = this.#bypassed(stats) ? watch.looks + 1 : 0;
    if (watch.looks === 0 && now - watch.answered > BLOCKED_MS) this.#bypassCount = 0;
    this.figures.protocol = flow.protocol;
    if (watch.looks * WATCH_MS > UNSEALED_MS) {
      this.#bypassCount++;
      if (this.#bypassCount > MAX_UNSEALED) this.#setStage('unsealed');
      this.again();
    } else if (this.report.long > 25 + (this.#count('microphone')?.passed ?? Infinity) / 10 && this.#connectionNumber === 1) {
      this.#setStage('old');
    } else if (pc.connectionState === 'connected' && now - watch.moved < STALL_MS) {
      this.#tries = 0;
      if (this.stage !== 'connected') this.#setStage('connected');
    } else if (this.stage === 'connected' || pc.connectionState === 'failed') {
      this.again();
    } else if (now - watch.answered > BLOCKED_MS) {
      if (this.stage === 'connecting') this.#setStage('blocked');
      this.again();
    }
  }

  /**
   * Reports whether any track has frames although the worker has seen none of them. Also updates
   * `this.figures`.
   * @param {RTCStatsReport} stats
   */
  #bypassed(stats) {
    const names = new Map([...this.voices, ...this.pictures].map((slot) => [slot.end?.mid, slot.name]));
    for (const source of LANES) names.set(this.#senders[source]?.mid, source);
    Object.assign(this.figures, { energy: 0, decoded: 0 });
    let bypassed = false;
    stats.forEach((s) => {
      if (s.type === 'media-source' && s.kind === 'audio') this.figures.level = s.audioLevel ?? 0;
      if (s.type !== 'inbound-rtp' && s.type !== 'outbound-rtp') return;
      this.figures.energy += s.totalAudioEnergy ?? 0;
      this.figures.decoded += s.framesDecoded ?? 0;
      const frames = s.kind === 'audio' ? s.packetsReceived ?? s.packetsSent : s.framesDecoded ?? s.framesSent;
      const name = s.mid && names.get(s.mid);
      bypassed ||= Boolean(name) && frames > 0 && !this.#count(name)?.passed;
    });
    return bypassed;
  }

  /** @param {string} name */
  #count(name) { return this.report.n === this.#connectionNumber ? this.report.counts[name] : undefined; }

  /** Enables only the tracks whose frames are known to pass through the worker. */
  #gateTracks() {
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

  /**
   * Accepts the worker's frame counts.
   * @param {Report} report
   * @param {boolean} asked whether the report answers the watchdog's request
   */
  counted(report, asked) {
    this.report = report;
    if (asked) this.#onReport();
    this.#gateTracks();
    this.#options.changed();
  }

  /**
   * Replaces the outgoing track of a source. null stops sending.
   * @param {Source} source @param {MediaStreamTrack | null} track
   */
  send(source, track) {
    this.tracks[source]?.stop();
    this.tracks[source] = track;
    this.#gateTracks();
    if (this.#closed) track?.stop();
    // on failure, the next connection uses the track
    else this.#senders[source]?.sender.replaceTrack(track).catch(() => {});
  }

  /** @param {boolean} silent */
  silence(silent) {
    if (silent !== this.#silent) this.#options.worker.postMessage({ silent });
    this.#silent = silent;
    this.#gateTracks();
  }

  /** Whether the local microphone is unmuted and picks up sound. */
  get audible() { return !this.#silent && this.figures.level > AUDIBLE; }

  /** Returns the seat numbers (participant numbers) of those who are speaking. */
  speaking() {
    return this.voices.flatMap(({ name }) => this.#recentCount(name, VOICE_MS)?.seat ?? []);
  }

  /** The element that shows a seat's camera or screen. @param {number} seat @param {Source} source */
  picture(seat, source) {
    const at = (/** @type {Slot} */ slot) => {
      const count = this.#recentCount(slot.name, PICTURE_MS);
      return count?.seat === seat && LANES[count.lane] === source ? count.at : 0;
    };
    return this.pictures.filter(at).sort((a, b) => at(b) - at(a))[0]?.el;
  }

  /** @param {string} name @param {number} ms */
  #recentCount(name, ms) {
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
    this.#peerConnections.splice(0).forEach((pc) => pc.close());
    for (const { el } of [...this.voices, ...this.pictures]) el.srcObject = null;
  }
}

/**
 * Adds a transceiver limited to Opus or VP8, which keeps the SDP offer small.
 * @param {RTCPeerConnection} pc @param {'audio' | 'video'} kind @param {RTCRtpTransceiverInit} init
 */
function addTransceiver(pc, kind, init) {
  const transceiver = pc.addTransceiver(kind, init);
  transceiver.setCodecPreferences?.(RTCRtpReceiver.getCapabilities(kind)?.codecs.filter((c) => /\/(opus|vp8|rtx)$/i.test(c.mimeType)) ?? []);
  return transceiver;
}
