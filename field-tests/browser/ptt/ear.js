// Runs before the page: notes what it encodes, sends and plays.
(() => {
  if (!navigator.mediaDevices) return; // the empty window
  const ear = { frames: [], packets: [], decoded: 0, played: new Map(), spans: [], times: [], buttons: {}, captured: [], states: new Set(), wrongKeys: false };
  window.ear = ear;
  const wrap = (owner, name, by) => {
    const real = owner[name];
    owner[name] = function wrapped(...args) { return by.call(this, (...with_) => real.apply(this, with_), ...args); };
  };
  const hex = (b) => Array.from(b, (v) => v.toString(16).padStart(2, '0')).join('');
  const wall = () => performance.timeOrigin + performance.now();

  new MutationObserver(() => ear.states.add(document.querySelector('#net-state')?.textContent))
    .observe(document, { subtree: true, childList: true, characterData: true });
  wrap(navigator.mediaDevices, 'getUserMedia', async (real, wish) => (ear.microphone = await real(wish)));
  wrap(navigator.mediaSession, 'setActionHandler', (real, action, handler) => real(action, ear.buttons[action] = handler));
  wrap(WebSocket.prototype, 'send', function send(real, data) {
    ear.socket = this;
    if (typeof data !== 'string') {
      ear.packets.push(hex(data));
    } else if (data.includes('"press"')) {
      const asked = performance.now();
      this.addEventListener('message', () => { ear.granted = performance.now() - asked; }, { once: true });
    }
    real(data);
  });
  for (const name of ['AudioEncoder', 'AudioDecoder', 'AudioData']) delete window[name]; // many phones have no WebCodecs
  wrap(WebAssembly, 'instantiate', async (instantiate, ...module) => {
    const opus = { ...(await instantiate(...module)).instance.exports };
    let encoder = 0;
    wrap(opus, 'opus_encode', (real, state, pcm, samples, packet, room) => {
      ear.captured.push(wall() - 60);
      const size = real(encoder = state, pcm, samples, packet, room);
      ear.frames.push(hex(new Uint8Array(opus.memory.buffer, packet, size)));
      return size;
    });
    wrap(opus, 'opus_decode', (real, ...args) => { ear.decoded++; return real(...args); });
    wrap(opus, 'free', (real, state) => {
      if (state === encoder) [encoder, ear.flushed] = [0, true];
      real(state);
    });
    return { instance: { exports: opus } };
  });
  wrap(crypto.subtle, 'decrypt', async (real, how, key, data) => {
    const plain = await real(how, key, data);
    if (ear.wrongKeys && plain.byteLength === 32) new Uint8Array(plain)[0] ^= 1;
    return plain;
  });

  // The sound's clock moves on a thread of its own. It is read once in a turn of the page, or a
  // frame that ends while it is stopped would be unheard for the page and heard for the ear.
  const clock = Object.getOwnPropertyDescriptor(BaseAudioContext.prototype, 'currentTime');
  const readings = new Map();
  Object.defineProperty(BaseAudioContext.prototype, 'currentTime', {
    get() {
      if (!readings.has(this)) {
        readings.set(this, clock.get.call(this));
        queueMicrotask(() => readings.delete(this));
      }
      return readings.get(this);
    },
  });

  const source = AudioBufferSourceNode.prototype;
  wrap(source, 'connect', function connect(real, to) { return real(this.to = to); });
  wrap(source, 'stop', function stop(real) {
    if (this.context.currentTime >= this.end) this.sounded();
    this.sounded = null;
    real();
  });
  wrap(source, 'start', function start(real, at) {
    const begins = wall() + 1000 * (at - this.context.currentTime);
    this.end = at + this.buffer.duration;
    this.addEventListener('ended', () => this.sounded?.(), true);
    this.sounded = () => {
      if (!ear.played.has(this.to)) ear.played.set(this.to, []);
      ear.played.get(this.to).push(this.buffer);
      ear.spans.push(begins);
      ear.times.push(at);
    };
    real(at);
  });

  /** For each speaker, in the order in which they were first heard: frames, volume, and the sound at 8 kHz. */
  ear.heard = () => [...ear.played].map(([to, buffers]) => {
    const samples = Int16Array.from(buffers.flatMap((b) => [...b.getChannelData(0).filter((_, i) => i % 6 === 0)]), (v) => Math.max(-1, Math.min(1, v)) * 32767);
    return { frames: buffers.length, gain: to.gain.value, raw: btoa(Array.from(new Uint8Array(samples.buffer), (c) => String.fromCharCode(c)).join('')) };
  });
  ear.forget = () => {
    ear.microphone?.getTracks().forEach((track) => track.stop()); // the next begins its sentence anew
    return !!Object.assign(ear, { frames: [], packets: [], decoded: 0, played: new Map(), spans: [], times: [], captured: [], states: new Set(), flushed: false });
  };
})();
