import assert from 'node:assert/strict';
import test from 'node:test';
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { nextCamera } from '../static/call/camera.mjs';
import { claimAudio } from '../static/lib/audiosession.mjs';
import { FRAME_BYTES, FRAME_SAMPLES } from '../static/ptt/ogg.mjs';
import { codecLoaded, Decoder, Encoder, loadCodec } from '../static/ptt/opus.mjs';
import { jobReporter } from '../static/voice/job.mjs';
import { Microphone } from '../static/voice/microphone.mjs';

let seed = 1;
const random = () => (seed = seed * 48271 % 0x7fffffff) / 0x7fffffff;
const peak = (samples) => Math.max(...samples.map(Math.abs));
const provide = (name, value) => Object.defineProperty(globalThis, name, { value, configurable: true });

test('every frame has one size, and no sound becomes silence', async () => {
  provide('fetch', async () => ({ ok: false, status: 502 }));
  await assert.rejects(loadCodec());
  provide('fetch', async (path) => ({ ok: true, arrayBuffer: () => gunzipSync(readFileSync(new URL(`../static/vendor/${path.slice(3)}.gz`, import.meta.url))) }));
  await loadCodec();
  assert.ok(codecLoaded());
  const sounds = { silence: () => 0, noise: () => random() - 0.5, vowel: (i) => i % 320 / 640 - 0.25, clipped: (i) => 4 * Math.sin(i / 15) };
  for (const [name, sound] of Object.entries(sounds)) {
    const [encoder, decoder] = [new Encoder(), new Decoder()];
    for (let n = 0; n < 30; n++) {
      const frame = encoder.encode(Float32Array.from({ length: FRAME_SAMPLES }, (_, i) => sound(n * FRAME_SAMPLES + i)));
      assert.equal(frame.length, FRAME_BYTES);
      assert.equal(peak(decoder.decode(frame)) > 0.02, name !== 'silence', `${name}, frame ${n}`);
    }
  }
});

test('random frames are decoded or refused', async () => {
  await loadCodec();
  const decoder = new Decoder();
  const results = Array.from({ length: 500 }, () => decoder.decode(Uint8Array.from({ length: FRAME_BYTES }, () => 256 * random())));
  assert.ok(results.includes(null) && results.every((samples) => !samples || samples.length <= FRAME_SAMPLES));
});

test('a microphone is reopened, and the audio session follows it', async () => {
  const tracks = [];
  const audioSession = {};
  let refusal = null;
  const getUserMedia = async () => {
    assert.equal(audioSession.type, 'play-and-record');
    if (refusal) throw refusal;
    const track = { readyState: 'live', stop() { this.readyState = 'ended'; } };
    tracks.push(track);
    return { getAudioTracks: () => [track], get active() { return track.readyState === 'live'; } };
  };
  provide('navigator', { audioSession, mediaDevices: { getUserMedia } });
  const microphone = new Microphone(() => {});
  const unplug = () => {
    microphone.track.stop();
    microphone.track.onended();
    return new Promise(setImmediate);
  };
  await Promise.all([microphone.open(), microphone.open()]);
  await unplug();
  claimAudio();
  assert.deepEqual([tracks.length, microphone.lost, microphone.track.enabled, audioSession.type], [2, false, false, 'play-and-record']);
  microphone.track.muted = true;
  assert.ok(microphone.lost);

  refusal = { name: 'NotAllowedError' };
  await unplug();
  assert.deepEqual([microphone.lost, audioSession.type], [true, 'playback']);

  refusal = null;
  const late = microphone.open();
  microphone.close();
  await assert.rejects(late, { name: 'AbortError' });
  assert.deepEqual(tracks.map((track) => track.readyState), ['ended', 'ended', 'ended']);
});

test('a refused conference does not end the job of a call', () => {
  const states = [];
  provide('CustomEvent', class { constructor(_, { detail }) { this.detail = detail; } });
  provide('dispatchEvent', (e) => states.push(e.detail.state));
  const [call, conference] = [jobReporter('call'), jobReporter('call')];
  call('running');
  conference('running');
  conference('ended');
  call('lost');
  call('ended');
  assert.deepEqual(states, ['running', 'lost', 'ended']);
});

test('a phone flips between front and back, and a computer goes through its cameras', () => {
  const all = ['a', 'b', 'c'].map((deviceId) => ({ deviceId }));
  assert.deepEqual(nextCamera({ deviceId: 'a', facingMode: 'user' }, all), { facingMode: 'environment' });
  assert.deepEqual(nextCamera({ deviceId: 'b', facingMode: 'environment' }, all), { facingMode: 'user' });
  assert.deepEqual(nextCamera({ deviceId: 'c' }, all), { deviceId: { exact: 'a' } });
});
