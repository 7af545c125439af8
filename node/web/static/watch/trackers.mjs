// @ts-check
// Links that configure a tracker app for a node without internet.

const INTERVAL_S = 60; // a position is stale after about two minutes

/** @param {string} url */
function traccar(url) {
  const settings = new URLSearchParams({
    url,
    accuracy: 'high', // the default avoids GPS
    prefer_platform_providers: 'true',
    distance: '0', // by time, so that a sentry reports too
    interval: String(INTERVAL_S),
    stop_detection: 'false',
    wakelock: 'true',
    buffer: 'false', // the app empties its buffer only while Android reports internet access
  });
  return `org.traccar.client://config?${settings}`;
}

/** @param {string} url */
function owntracks(url) {
  const settings = {
    _type: 'configuration',
    mode: 3, // HTTP
    url,
    encryptionKey: '',
    monitoring: 2, // "move": GPS, by time
    adapt: 0, // iOS stays in that mode while the phone rests
    locatorInterval: INTERVAL_S,
    moveModeLocatorInterval: INTERVAL_S,
  };
  return `owntracks:///config?inline=${encodeURIComponent(btoa(JSON.stringify(settings)))}`;
}

/** By app ID, the function that makes its link from the address to report to. @type {Record<string, (url: string) => string>} */
export const settingsLinks = { traccar, owntracks };
