// @ts-check
// The choice "This is my phone", which every login offers, and the notice of an SOS that waits here.
import { call, isAway } from './api.mjs';
import { h } from './dom.mjs';
import { t } from './i18n.mjs';
import { icon } from './icons.mjs';
import { recall, retain } from './local.mjs';

const SHARED = 'outrider.shared';
/** Is set from a logout until the node has heard of it. */
export const LOGGED_OUT = 'outrider.logout';
const [CLAIM_MS, CLAIM_PAUSE_MS, CLAIM_ATTEMPTS] = [60000, 3000, 4];
/** Where place/own.mjs stores what this device reports for. */
export const JOB = 'outrider.position';
/** An SOS that has waited longer when the page is opened would be a false alarm. */
export const SOS_RESUME_MS = 3600e3;

let mine = !recall(SHARED);

/** Returns the checkbox with its label. A browser keeps the last choice. */
export function phoneChoice() {
  const box = h('input', { type: 'checkbox', id: 'my-phone', checked: mine });
  box.addEventListener('change', () => {
    mine = box.checked;
    retain(SHARED, mine ? '' : '1');
  });
  return h('label', { class: 'check', for: box.id }, box, h('span', t('phone.mine'), h('span', { class: 'quiet check-hint' }, t('phone.mine.about'))));
}

/** Clears the checkbox, for a network whose policy forbids it by default. @param {Element} within */
export function discouragePhone(within) {
  mine = false;
  Object.assign(within.querySelector('#my-phone') ?? {}, { checked: false });
}

/** Has the node remember the session as a phone's. @param {string} password */
export const rememberPhone = (password) => call('POST', '/session/remember', { body: { password, phone: true }, quiet: true, signal: AbortSignal.timeout(CLAIM_MS) });

/** Carries the choice out after a login. Resolves with the error, if any. @param {string} password */
export async function claimPhone(password) {
  retain(LOGGED_OUT, '');
  for (let attempt = 1; attempt <= CLAIM_ATTEMPTS && mine; attempt++) {
    const error = await rememberPhone(password).then(() => null, (e) => e);
    const passes = error && (isAway(error) || error.status === 429 || error.status >= 500);
    if (!passes || attempt === CLAIM_ATTEMPTS) return error;
    await new Promise((resolve) => { setTimeout(resolve, CLAIM_PAUSE_MS); });
  }
  return null;
}

function sosWaits() {
  try {
    return Date.now() - JSON.parse(recall(JOB) ?? '{}').unsent < SOS_RESUME_MS;
  } catch {
    return false;
  }
}

/** Returns a notice that is visible while an SOS has not reached the node. */
export function waitingSOS() {
  const el = h('p', { class: 'notice sos-waits', role: 'alert', hidden: !sosWaits() }, icon('warn'), h('span', t('phone.sos')));
  const timer = setInterval(() => {
    if (!el.isConnected) clearInterval(timer);
    else if (el.hidden === sosWaits()) el.hidden = !el.hidden;
  }, 1000);
  return el;
}
