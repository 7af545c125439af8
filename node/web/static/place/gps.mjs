// @ts-check
// Follows this device's position, and notices each way in which it stops coming:
// an error, a withdrawn permission, silence, or the same old fix again.

/** @typedef {{lat: number, lon: number, at: number, accuracy?: number, altitude?: number, course?: number, speed?: number}} Fix at is by this device's clock */

const LOOK_MS = 1000;
const RESTART_MS = 5000; // a device that stands still reports only to a new watch
const LOST_MS = 10000;
const NETWORK_MS = 120000; // positions from Wi-Fi are renewed this rarely
const MAX_ACCURACY = 100000; // metres

const known = (/** @type {number | null} */ v) => (Number.isFinite(v) ? Number(v) : undefined);

export class GPS {
  /** The last one, however old. @type {Fix | null} */
  fix = null;
  /** @type {'off' | 'searching' | 'live' | 'lost' | 'denied'} */
  state = 'off';
  /** Whether the browser's last answer was an error. */
  failed = false;
  #watch = 0;
  #timer = 0;
  #asked = 0;
  #heard = 0;
  #stamp = NaN;
  #delay = NaN;
  #skew = 0;
  #source;
  #changed;

  /** @param {Geolocation | undefined} source @param {() => void} changed */
  constructor(source, changed) {
    this.#source = source;
    this.#changed = changed;
  }

  start() {
    if (this.state !== 'off') return;
    [this.state, this.failed, this.#heard] = ['searching', false, Date.now()];
    this.#timer = setInterval(() => this.#look(), LOOK_MS);
    this.#ask();
  }

  stop() {
    if (this.state === 'off') return;
    clearInterval(this.#timer);
    this.#source?.clearWatch(this.#watch);
    this.state = 'off';
  }

  #ask() {
    this.#asked = Date.now();
    this.#source?.clearWatch(this.#watch);
    // Other errors often pass within a second, so the silence after them decides.
    const failed = (/** @type {GeolocationPositionError} */ e) => {
      this.failed = true;
      if (e.code === e.PERMISSION_DENIED) this.#become('denied');
    };
    this.#watch = this.#source?.watchPosition((p) => this.#take(p), failed, { enableHighAccuracy: true, maximumAge: 0 }) ?? 0;
  }

  #look() {
    if (this.state === 'denied') return;
    if (Date.now() - this.#heard >= LOST_MS) this.#become('lost');
    // A receiver that searches for satellites needs longer without interruption.
    if (Date.now() - Math.max(this.#heard, this.#asked) >= (this.state === 'live' ? 1 : 12) * RESTART_MS) this.#ask();
  }

  /** @param {GPS['state']} state */
  #become(state) {
    if (state === this.state) return;
    this.state = state;
    this.#changed();
  }

  /** @param {GeolocationPosition} position */
  #take({ coords: c, timestamp }) {
    this.failed = false;
    const [now, delay] = [Date.now(), Date.now() - timestamp];
    // Fixes that keep arriving equally late are current: an offline phone's clock drifts from GPS time.
    if (timestamp - this.#stamp > 2 * Math.abs(delay - this.#delay)) this.#skew = Math.abs(delay) > RESTART_MS ? delay : 0;
    const at = timestamp === this.#stamp && this.fix ? this.fix.at : Math.min(now, timestamp + this.#skew);
    if (timestamp !== this.#stamp) [this.#stamp, this.#delay] = [timestamp, delay];
    const accuracy = Math.min(MAX_ACCURACY, Math.max(1, Math.round(c.accuracy)));
    this.fix = { lat: c.latitude, lon: c.longitude, at, accuracy, altitude: known(c.altitude), course: known(c.heading), speed: known(c.speed) };
    const satellite = c.speed !== null;
    if (now - at < (satellite ? LOST_MS : NETWORK_MS)) [this.state, this.#heard] = ['live', satellite ? at : now];
    this.#changed();
  }
}
