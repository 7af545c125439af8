// @ts-check
// An iPhone on silent mutes Web Audio unless the page declares an audio session. A session
// for playback forbids recording, so all microphones are opened here.

/** @type {Set<{active: boolean}>} streams, and requests for one */
const recording = new Set();

/** Call this before playing anything that must be heard. */
export function claimAudio() {
  for (const stream of recording) if (!stream.active) recording.delete(stream);
  const { audioSession } = /** @type {{audioSession?: {type: string}}} */ (navigator);
  if (audioSession) audioSession.type = recording.size > 0 ? 'play-and-record' : 'playback';
}

/** @param {MediaTrackConstraints} audio */
export async function recordAudio(audio) {
  const request = { active: true };
  recording.add(request);
  claimAudio();
  try {
    const stream = await navigator.mediaDevices.getUserMedia({ audio });
    recording.add(stream);
    return stream;
  } finally {
    request.active = false;
    claimAudio();
  }
}
