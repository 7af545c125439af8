// @ts-check
// A report as text, in the format of node/internal/messaging/fieldreport, and as words for a voice radio. The page
// writes the text itself, so that a report waits in the outbox while the node is unreachable.
import builtIn from './builtin.mjs';

/**
 * @typedef {{name: string, code?: string}} Option
 * @typedef {{number?: number, label: string, kind: string, required?: boolean, options?: Option[]}} Field
 * @typedef {{name: string, precedence: string, fields: Field[], must_act?: string}} Form
 * @typedef {{number?: number, label: string, value: string}} Line
 * @typedef {{form: string, lines: Line[]}} Report
 * @typedef {Record<string, string>} Answers by label
 */

/** @type {Form[]} */
export const BUILT_IN = builtIn;

const MONTHS = 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'.split(' ');
/** The spelling alphabet, indexed by a character's value in base 36. */
const SPELLING = ('ZERO ONE TWO THREE FOUR FIVE SIX SEVEN EIGHT NINER ALFA BRAVO CHARLIE DELTA ECHO FOXTROT GOLF HOTEL INDIA JULIETT KILO LIMA MIKE ' +
  'NOVEMBER OSCAR PAPA QUEBEC ROMEO SIERRA TANGO UNIFORM VICTOR WHISKEY X-RAY YANKEE ZULU').split(' ');

/** Formats a time as in "041530Z MAR 26". @param {number} ms */
export function dateTimeGroup(ms) {
  const [year, month, day, hour, minute] = new Date(ms).toISOString().split(/\D/);
  return `${day}${hour}${minute}Z ${MONTHS[Number(month) - 1]} ${year.slice(2)}`;
}

/** @type {(form: Form, answers: Answers) => Report} */
export function reportOf(form, answers) {
  const lines = form.fields.map(({ number, label }) => ({ number, label, value: (answers[label] ?? '').replace(/\s+/g, ' ').trim() }));
  return { form: form.name, lines: lines.filter((line) => line.value) };
}

/** @param {Report} report */
export const textOf = (report) => [`${report.form} REPORT`, ...report.lines.map(({ number, label, value }) => `${number ? `${number}. ` : ''}${label}: ${value}`)].join('\n');

/** Splits an answer such as "2 urgent, 1 routine". `count` is '' for a part without a number. */
export const partsOf = (value = '') => value.split(', ').filter(Boolean).map((part) => {
  const [, count = '', name = part] = /^(\d+) (.+)$/.exec(part) ?? [];
  return { count, name };
});

/** @type {(form: string, label: string) => Field | undefined} */
export const builtInField = (form, label) => BUILT_IN.find((f) => f.name === form)?.fields.find((f) => f.label === label);

/**
 * Returns a report's lines, with an empty one for each numbered line of a built-in form that has no answer.
 * @type {(report: Report) => Line[]}
 */
export function withGaps(report) {
  const lines = [...report.lines];
  for (const { number, label } of BUILT_IN.find((f) => f.name === report.form)?.fields ?? []) {
    if (!number || lines.some((line) => line.number === number)) continue;
    lines.splice(lines.findLastIndex((line) => Number(line.number) < number) + 1, 0, { number, label, value: '' });
  }
  return lines;
}

/** Spells letters, digits and decimal points. @param {string} word */
export const spell = (word) => [...word].map((c) => (c === '.' ? 'DECIMAL' : SPELLING[parseInt(c, 36)])).join(' ');

/**
 * Returns what to say for a line: brevity codes for options, and grids, times and frequencies spelled out.
 * @type {(form: string, line: Line) => string}
 */
export function spoken(form, { label, value }) {
  if (!value) return 'NOT GIVEN';
  const options = builtInField(form, label)?.options;
  if (options) {
    return partsOf(value).map(({ count, name }) => {
      const code = options.find((o) => o.name === name)?.code;
      const words = [spell(count), code ? spell(code) : name];
      return (label === 'Type' ? words.reverse() : words).join(' ').trim(); // line 5 has the letter first
    }).join(', BREAK, ');
  }
  if (label === 'Location') return value.replace(/^(?:\d\d?)?[A-Z] ?[A-Z]{2} ?\d+(?: \d+)?/, (grid) => grid.split(' ').map(spell).join(',\n'));
  return ['Time', 'Frequency'].includes(label) ? value.replace(/^\d[\d.]*Z?\b/, spell) : value;
}
