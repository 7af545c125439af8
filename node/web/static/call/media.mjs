// The media of one call: microphone, connection, transforms, loudspeaker, and
// the watch that keeps all of it closed when something is not sealed.
//
// Chromium calls no transform that is set later than addTransceiver, and none
// of a section that sends and receives, without any error. So both are set in
// the same task, each section goes one way, and nothing is believed before the
// worker has counted frames.
import { h } from '../lib/dom.mjs';
import { steady } from './steady.mjs';

const WATCH_MS = 100;
const UNSEALED_MS = 500; // packets without a frame that opens, for so long
const BLOCKED_MS = 5000; // without a first connection, for so long
const MAX_UNSEALED = 3; // connections made anew because nothing opened
const MAX_LONG = 25; // frames that could not be sent for being too long, beside one in ten
const ASK_MS = 5000; // for the node's answer; a request from an address that is gone gets none
const STILL_MS = 1500; // without a byte from the node, which sends some twice a second
const CUT_MS = 3000; // without a frame of the other
const AGAIN_MS = 1000; // from one try to connect to the next
const LOST_MS = 40000; // without a connection, for so long; the node gives up before

/** Why no call can be made here: 'insecure', 'old', or null. */
export function missing() {
  if (!globalThis.isSecureContext || !navigator.mediaDevices?.getUserMedia || !crypto.subtle) return 'insecure';
  if (typeof RTCPeerConnection === 'undefined' || !(scripted() || 'createEncodedStreams' in RTCRtpSender.prototype)) return 'old';
  return null;
}

/** Whether a worker can be set between codec and network by its name; Chromium before 141 hands out streams instead. */
export const scripted = () => typeof RTCRtpScriptTransform !== 'undefined';

/** Lets the worker seal or open what a sender sends or a receiver receives. */
export function stand(worker, end, options) {
  if (scripted()) {
    end.transform = new RTCRtpScriptTransform(worker, options);
    return;
  }
  const { readable, writable } = end.createEncodedStreams();
  worker.postMessage({ ...options, readable, writable }, [readable, writable]);
}

function shut(pc) {
  pc.onconnectionstatechange = null;
  pc.close();
}

export const within = (ms, promise) => Promise.race([promise, new Promise((_, reject) => setTimeout(reject, ms, new Error('call: no answer in time')))]);

/** Whether an answer names nothing but loopback, which browsers do not use for calls. */
export function alone(answer) {
  const at = [...answer.matchAll(/^a=candidate:(?:\S+ ){4}(\S+)/gm)].map((m) => m[1]);
  return at.length > 0 && at.every((a) => a.startsWith('127.') || a === '::1');
}

/** What a connection has taken from its node so far, and over what. */
export function flowOf(stats) {
  const flow = { bytes: 0, protocol: '' };
  stats.forEach((s) => {
    if (s.type !== 'candidate-pair' || !s.bytesReceived) return;
    flow.bytes += s.bytesReceived;
    flow.protocol = stats.get(s.remoteCandidateId)?.protocol ?? '';
  });
  return flow;
}

/**
 * The media of a call. keys: {own, ownKID, other, otherKID}; exchange(sdp)
 * gives the node's answer; on(event) is told 'blocked', 'alone', 'connected',
 * 'rebuilt', and 'unsealed', 'old', 'failed' or 'over' when it cannot go on.
 */
export class CallMedia {
  constructor(track, keys, exchange, on) {
    Object.assign(this, { track, exchange, on, muted: false, closed: false, rebuilds: 0, unsealed: 0, broken: null, untouched: false, sealing: false, connection: 0, pcs: [], count: { sealed: 0, opened: 0, failed: 0 }, now: { n: 0, sealed: 0, opened: 0, long: 0 }, packets: 0, energy: 0 });
    this.audio = h('audio', { autoplay: true });
    this.audio.muted = true;
    this.worker = new Worker(new URL('./worker.mjs', import.meta.url), { type: 'module' });
    this.ready = new Promise((resolve, reject) => {
      this.worker.onerror = () => reject(new Error('call: the worker did not start'));
      this.worker.onmessage = ({ data }) => {
        this.count = data.count;
        this.now = data.now;
        if (data.ready) resolve();
        this.told?.();
      };
    });
    this.worker.postMessage({ keys });
  }

  async start() {
    await this.ready;
    await this.connect();
    this.timer = setInterval(() => {
      this.looking ??= this.watch().catch(() => {}).finally(() => { this.looking = null; });
    }, WATCH_MS);
  }

  async connect() {
    const pc = new RTCPeerConnection({ iceServers: [], encodedInsertableStreams: !scripted() });
    const n = ++this.connection;
    this.pcs.push(pc);
    Object.assign(this, { pc, begun: performance.now(), quiet: null, seen: 0, packets: 0, bytes: 0, moved: null });
    const up = pc.addTransceiver(this.track, { direction: 'sendonly' });
    stand(this.worker, up.sender, { side: 'send', n });
    const down = pc.addTransceiver('audio', { direction: 'recvonly' });
    stand(this.worker, down.receiver, { side: 'receive', n });
    if (up.setCodecPreferences) { // not in Firefox before 128; steady() leaves Opus alone in any case
      const opus = RTCRtpReceiver.getCapabilities('audio').codecs.filter((c) => c.mimeType.toLowerCase() === 'audio/opus');
      up.setCodecPreferences(opus); // nothing that packs frames anew below the transform
      down.setCodecPreferences(opus);
    }
    Object.assign(this, { up, down });
    this.audio.srcObject = new MediaStream([down.receiver.track]);
    this.play();
    pc.onconnectionstatechange = () => {
      if (pc !== this.pc || this.closed) return;
      if (pc.connectionState === 'connected') {
        Object.assign(this, { broken: null, blocked: true });
        this.on('connected');
      }
      if (pc.connectionState === 'disconnected' || pc.connectionState === 'failed') this.rebuild('failed'); // a new address is not found by waiting
    };
    await pc.setLocalDescription();
    const asked = this.exchange(pc.localDescription.sdp);
    const answer = await (this.rebuilds > 0 ? within(ASK_MS, asked) : asked);
    this.pcs.filter((x) => x !== this.pc).forEach(shut); // not before: to the node, who leaves before coming back has left
    this.pcs = [this.pc];
    if (pc !== this.pc || this.closed) return;
    await pc.setRemoteDescription({ type: 'answer', sdp: steady(answer) });
    if (!this.blocked && alone(answer)) {
      this.blocked = true;
      this.on('alone');
    }
  }

  /** Lets the loudspeaker play. A browser that wants a touch of the page before gets the next one. */
  play() {
    if (this.untouched) return;
    this.audio.play().catch(() => {
      if (this.untouched || this.closed) return;
      this.untouched = true;
      addEventListener('click', () => {
        this.untouched = false;
        if (!this.closed) this.play();
      }, { once: true });
    });
  }

  /**
   * One look at what the network brings and, after that, at what the worker
   * counts: a page or a worker that is late is not judged by old counts.
   */
  async watch() {
    const { pc } = this;
    const packets = await this.received();
    await new Promise((told) => {
      this.told = told;
      this.worker.postMessage({});
    });
    if (this.closed || pc !== this.pc) return;
    const mine = this.now.n === this.connection ? this.now : { sealed: 0, opened: 0, long: 0 }; // of an older connection nothing counts
    if (!this.sealing && mine.sealed > 0) {
      this.sealing = true;
      this.speak();
    }
    const now = performance.now();
    if (mine.opened > this.seen) {
      this.seen = mine.opened;
      this.heard = now;
      this.packets = packets;
      this.quiet = null;
      this.audio.muted = false;
      if (this.audio.paused) this.play(); // some browsers let only what is muted play by itself
    } else if (packets > this.packets) {
      this.quiet ??= now;
      if (now - this.quiet >= UNSEALED_MS) this.rebuild('unsealed');
    }
    if (pc.connectionState === 'connected' && this.moved !== null && this.looked - this.moved > STILL_MS) {
      this.moved = null;
      this.rebuild('failed'); // the browser itself takes five seconds to notice
    }
    if (mine.long > MAX_LONG + mine.sealed / 10) {
      this.close();
      this.on('old');
    } else if (pc.connectionState !== 'connected' && !this.blocked && now - this.begun > BLOCKED_MS) {
      this.blocked = true;
      this.on('blocked');
    }
  }

  async received() {
    const { pc } = this;
    const asked = performance.now();
    const stats = await pc.getStats();
    const { bytes } = flowOf(stats);
    this.looked = asked;
    if (pc === this.pc && bytes !== this.bytes) Object.assign(this, { bytes, moved: performance.now() });
    for (const s of stats.values()) {
      if (s.type !== 'inbound-rtp') continue;
      this.energy = s.totalAudioEnergy ?? 0;
      return s.packetsReceived ?? 0;
    }
    return 0;
  }

  /** Goes silent both ways and connects anew; gives up after a while, and after a few times when nothing opens. */
  rebuild(why) {
    this.audio.muted = true;
    this.track.enabled = false;
    this.sealing = false;
    this.quiet = null;
    this.broken ??= performance.now();
    if (why === 'unsealed' ? ++this.unsealed > MAX_UNSEALED : performance.now() - this.broken > LOST_MS) {
      this.close();
      this.on(why);
      return;
    }
    this.on('rebuilt');
    clearTimeout(this.again);
    this.again = setTimeout(() => this.reconnect(), Math.max(0, this.begun + AGAIN_MS - performance.now()));
  }

  async reconnect() {
    if (this.closed) return;
    this.rebuilds++;
    const connecting = this.connect();
    const { pc } = this;
    try {
      await connecting;
    } catch (e) {
      if (this.closed || pc !== this.pc) return;
      if (e?.status === 404 || e?.status === 409) { // the node says that the call is over; that may be faster than its event
        this.close();
        this.on('over');
        return;
      }
      shut(pc);
      this.pcs = this.pcs.filter((x) => x !== pc);
      this.rebuild('failed');
    }
  }

  /** Whether the other's frames, which come in silence too, have stopped. A node takes longer to give a link up. */
  get cut() {
    return performance.now() - this.heard > CUT_MS;
  }

  /** Sends another microphone's track from now on. */
  replace(track) {
    if (track === this.track) return;
    this.track = track;
    this.speak();
    this.up?.sender.replaceTrack(track).catch(() => {}); // the next connection takes it
  }

  mute(muted) {
    this.muted = muted;
    this.speak();
  }

  /** The microphone is heard only while its frames are sealed. */
  speak() {
    this.track.enabled = this.sealing && !this.muted;
  }

  /** Neither hears nor speaks from now on. */
  silence() {
    clearInterval(this.timer);
    this.audio.muted = true;
    this.track.stop();
  }

  close() {
    if (this.closed) return;
    this.closed = true;
    clearInterval(this.timer);
    this.pcs.forEach(shut);
    this.worker.terminate();
    this.track.stop();
    this.audio.srcObject = null;
  }

  /** What happened so far, for tests and the curious. */
  report() {
    return { ...this.count, packets: this.packets, energy: this.energy, silent: this.audio.muted, speaking: this.track.enabled, rebuilds: this.rebuilds, connection: this.pc?.connectionState ?? 'new' };
  }
}
