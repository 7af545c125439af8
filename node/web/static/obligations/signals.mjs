// @ts-check
// Signals once when an own message becomes overdue, a routine report asks the user, an emergency ends
// or expires, or an own one is answered.
import { notify, OBLIGATION_TAG, withdraw } from '../alerts/notify.mjs';
import { signal } from '../alerts/signal.mjs';
import { t } from '../lib/i18n.mjs';
import { on } from '../model.mjs';
import { announce } from '../ui/parts.mjs';
import { describe, progressLines } from './describe.mjs';
import { obligations, post } from './list.mjs';

/** @typedef {import('./list.mjs').Obligation} Obligation */

/** Returns a key for each thing about an obligation that deserves a signal. @param {Obligation} o */
function newsOf(o) {
  if (o.emergency?.mine) return [...(o.answers ?? []).map((a) => `${o.id} ${a.id} ${a.answer}`), ...(o.report?.steps ?? []).filter((s) => s.by.id !== o.from.id).map((s) => `${o.id} ${s.message}`)];
  const asksQuietly = o.kind === 'report' && /^(routine|priority)$/.test(o.report?.precedence ?? ''); // an urgent one has its own alert
  return o.overdue || asksQuietly || o.kind === 'ended' || o.kind === 'expired' ? [o.id] : [];
}

/** @param {Obligation} o */
function tell(o) {
  const { what, line } = o.emergency ? { what: t('open.answered'), line: progressLines(o).join(' · ') } : describe(o);
  announce(`${what}. ${line}`);
  notify({ tag: OBLIGATION_TAG + o.id, what, who: '', text: line, hash: location.hash || '#/chats', kind: o.overdue ? 'UNCONFIRMED' : undefined });
}

/** Signals until the returned function is called. @param {(o: Obligation) => void} onsignal */
export function signalNews(onsignal) {
  /** @type {Set<string> | null} null before the first list, which is not news */
  let known = null;
  /** The overdue messages that this page has sounded for. @type {Set<string>} */
  let sounded = new Set();
  return on(['obligations', 'sound'], () => {
    const { all, loaded } = obligations;
    if (!loaded) {
      known = null;
      return;
    }
    const fresh = all.filter((o) => (known ? newsOf(o).some((key) => !known?.has(key)) : o.overdue && !o.alerted));
    known = new Set(all.flatMap(newsOf));
    fresh.forEach(tell);
    withdraw((tag) => !tag.startsWith(OBLIGATION_TAG) || all.some((o) => tag === OBLIGATION_TAG + o.id));

    // Browsers keep an untouched page silent, so there the alert stays owed until the first tap.
    const audible = navigator.userActivation?.hasBeenActive !== false;
    const overdue = audible ? all.filter((o) => o.overdue) : [];
    const owed = overdue.filter((o) => !o.alerted && !sounded.has(o.id));
    sounded = new Set(overdue.map((o) => o.id));
    owed.forEach((o) => post(o, 'alerted', { quiet: true }).catch(() => {})); // then it sounds again after a reload
    [...fresh, ...owed].forEach(onsignal);
    if (owed.length || fresh.some((o) => o.overdue || o.kind === 'expired')) signal('UNCONFIRMED');
    else if (fresh.length) signal(fresh[0].kind === 'ended' ? 'ALL_CLEAR' : 'MESSAGE');
  });
}
