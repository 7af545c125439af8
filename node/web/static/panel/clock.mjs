// @ts-check
// Setting the node's clock from this device.
import { fullTime, span, t } from '../lib/i18n.mjs';
import { facts } from '../ui/parts.mjs';
import { form, notice, passwordField, quiet, request, result } from './parts.mjs';

// A difference between the clocks, in seconds.
const NOTICEABLE = 60;

/** @type {import('./parts.mjs').Topic} */
export const clock = {
  id: 'clock',
  icon: 'expiry',
  summary: (node) => (node.offset > NOTICEABLE ? t('panel.clock.differs', { span: span(node.offset) }) : t(`panel.clock.state.${node.clock.state}`)),
  attention: (node) => node.offset > NOTICEABLE,
  open(sheet, node) {
    const times = facts([[t('nav.node'), fullTime(node.clock.now)], [t('panel.clock.device'), fullTime(Date.now())]]);
    if (node.clock.state === 'synchronised') return sheet.show(times, quiet(t('panel.clock.state.synchronised')));
    const password = passwordField();
    return sheet.show(form('clock-set', t(node.offset > NOTICEABLE ? 'panel.clock.set' : 'panel.clock.confirm'), [times, notice(t('panel.clock.check')), password.el], async () => {
      const after = await request('POST', '/clock', { now: new Date().toISOString(), password: password.value() }, 60);
      sheet.show(result(t('panel.clock.done', { time: fullTime(after.clock.now) })));
    }));
  },
};
