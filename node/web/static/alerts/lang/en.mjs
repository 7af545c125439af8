// @ts-check
// English: alerts.
export default {
  'alert.emergency': 'EMERGENCY',
  'alert.call': 'Call',
  'alert.open': 'Open',
  'alert.more': '+{n} more',
  'alert.silence': 'Stop the signal',
  'alert.in': '{name} in {room}',
  'alert.message': 'New message',
  'alert.burns': 'It burns once it is read.',
  'alert.touch': 'No sound until you touch the page',
};
