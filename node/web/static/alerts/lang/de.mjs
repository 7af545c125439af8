// @ts-check
// German: alerts.
export default {
  'alert.emergency': 'NOTFALL',
  'alert.call': 'Anruf',
  'alert.open': 'Öffnen',
  'alert.more': '+{n} weitere',
  'alert.silence': 'Signal abstellen',
  'alert.in': '{name} in {room}',
  'alert.message': 'Neue Nachricht',
  'alert.burns': 'Sie verbrennt nach dem Lesen.',
  'alert.touch': 'Kein Ton, bis die Seite berührt wird',
};
