// @ts-check
// Video sources of a conference.

export const cameras = async () => (await navigator.mediaDevices.enumerateDevices().catch(() => [])).filter((d) => d.kind === 'videoinput');

/**
 * Chooses the camera after this one. A phone flips between front and back, however many lenses it has.
 * @param {MediaTrackSettings} current
 * @param {{deviceId: string}[]} all
 * @returns {MediaTrackConstraints}
 */
export function nextCamera({ facingMode, deviceId }, all) {
  if (facingMode && all.length !== 2) return { facingMode: facingMode === 'user' ? 'environment' : 'user' };
  return { deviceId: { exact: all[(all.findIndex((d) => d.deviceId === deviceId) + 1) % all.length]?.deviceId } };
}

/** The track is disabled until its frames are encrypted. @param {'camera' | 'screen'} source @param {MediaTrackConstraints} [camera] */
export async function captureVideo(source, camera = { facingMode: 'user' }) {
  const stream = await (source === 'screen'
    ? navigator.mediaDevices.getDisplayMedia({ video: { frameRate: 10, width: { max: 1920 } }, audio: false })
    : navigator.mediaDevices.getUserMedia({ video: { width: 640, height: 480, frameRate: 24, ...camera } }));
  const [track] = stream.getVideoTracks();
  track.enabled = false;
  if (source === 'screen') track.contentHint = 'detail';
  return track;
}
