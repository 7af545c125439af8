// @ts-check
// A form in short steps. All fields stay in the document, so going back loses no input.
import { h, replace } from '../lib/dom.mjs';
import { form } from './forms.mjs';
import { codeOf } from './invitation.mjs';
import { say } from './words.mjs';

/**
 * @typedef {object} Step
 * @property {string} title
 * @property {unknown[]} fields
 * @property {() => unknown} [check] throws if the step's input is not acceptable
 * @property {RegExp} [errors] the node's error codes that lead back to this step
 */

/** The heading of step `index`, counted from 0, with a progress mark. @type {(title: string, index: number, count: number) => unknown} */
export const stepHead = (title, index, count) => count > 1 && [
  h('div', { class: 'step-marks', 'aria-hidden': 'true' }, Array.from({ length: count }, (_, i) => h('span', { class: i <= index && 'reached' }))),
  h('p', { class: 'quiet step-count' }, say('setup.step', { step: index + 1, count })), h('h2', { class: 'step-title' }, title)];

/**
 * @param {Step[]} steps
 * @param {number} count the number of steps, with those that follow this form
 * @param {() => Promise<void>} submit runs after the last step
 * @param {() => void} leave runs on going back from the first step
 */
export function stepForm(steps, count, submit, leave) {
  let current = 0;
  const isLast = () => current === steps.length - 1;
  const label = () => say(isLast() ? 'setup.start' : 'code.next');
  const sections = steps.map((step, i) => h('div', { class: 'step', hidden: i > 0 }, stepHead(step.title, i, count), step.fields));
  const go = (/** @type {number} */ index) => {
    current = index;
    sections.forEach((section, i) => { section.hidden = i !== index; });
    sections[index].querySelector('button, input')?.focus();
  };
  const el = form('setup', label, sections, async () => {
    await steps[current].check?.();
    if (!isLast()) return go(current + 1);
    return submit().catch((cause) => {
      const faulty = steps.findIndex((step) => step.errors?.test(codeOf(cause)));
      if (faulty >= 0) go(faulty);
      throw cause;
    });
  }, say('setup.working'));
  const back = () => {
    const button = el.querySelector('#setup-submit');
    if (button.disabled) return;
    if (current === 0) {
      leave();
      return;
    }
    go(current - 1);
    replace(el.querySelector('#setup-error'));
    replace(button, h('span', label()));
  };
  return [el, h('div', { class: 'door-more' }, h('button', { type: 'button', class: 'button quiet', id: 'setup-back', onclick: back }, h('span', say('setup.back'))))];
}
