// @ts-check
// Reports calls and push-to-talk to watch mode, which holds the wake lock and sounds alarms.

/** @typedef {'running' | 'lost' | 'ended'} JobState */

/** @type {{job: string, state: JobState}[]} */
const reporters = [];

const stateOf = (/** @type {string} */ job) => ['lost', 'running'].find((state) => reporters.some((r) => r.job === job && r.state === state)) ?? 'ended';

/**
 * Returns a function that reports changes of state. Calls and conferences are one job, which ends when both have.
 * @param {'ptt' | 'call'} job
 */
export function jobReporter(job) {
  /** @type {typeof reporters[number]} */
  const own = { job, state: 'ended' };
  reporters.push(own);
  return (/** @type {JobState} */ state) => {
    const before = stateOf(job);
    own.state = state;
    if (stateOf(job) !== before) dispatchEvent(new CustomEvent('outrider:job', { detail: { job, state: stateOf(job) } }));
  };
}
