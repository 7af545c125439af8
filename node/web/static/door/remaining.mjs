// @ts-check
// What a password change will end, and what it has left with access to the account.
import { call } from './calls.mjs';
import { say } from './words.mjs';

/** @typedef {{id: string, kind: string, label?: string, linked?: boolean, current?: boolean}} Credential */

/** Returns none after an error, which must not fail the change. @returns {Promise<Credential[]>} */
const credentials = () => call('GET', '/credentials').then((answer) => answer.credentials, () => []);

const hasRecovery = (/** @type {Credential[]} */ list) => list.some((c) => c.kind === 'recovery');

/**
 * Changes the password, and returns the text that reports the outcome.
 * @param {{old: string, password: string, end_all: boolean, end_sheet: boolean}} request
 */
export async function changePassword(request) {
  const before = await credentials();
  await call('POST', '/password', request);
  const after = await credentials();
  return [
    say('account.changed'),
    after.some((c) => c.kind === 'device' && !c.current) && say('account.device_stays'),
    hasRecovery(before) && say(hasRecovery(after) ? 'account.sheet_stays' : 'account.sheet_ended'),
  ].filter(Boolean).join(' ');
}

/** Reports whether the network is hardened, so that a new password ends everything anyway. */
export const hardened = () => call('GET', '/policy').then((policy) => Boolean(policy.switches?.settings?.hardened), () => false);

/** Returns a line for each device, token, app and TAK certificate that `end_all` ends. */
export async function ending() {
  return (await credentials()).flatMap((c) => {
    const id = c.id.slice(0, 8);
    if (c.linked) return c.label ? say('account.ends_home', { node: c.label }) : say('account.ends_device', { id });
    if (c.kind === 'tak' || c.kind === 'tak_gateway') return say('account.ends', { what: `TAK ${id}` });
    return c.kind === 'api_token' || c.kind === 'phone_app' ? say('account.ends', { what: c.label }) : [];
  });
}
