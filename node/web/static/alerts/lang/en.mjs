// @ts-check
// English: alerts.
export default {
  'alert.emergency': 'EMERGENCY',
  'alert.call': 'Call',
  'alert.open': 'Open',
  'alert.silence': 'Silence the alert',
  'alert.in': '{name} in {room}',
  'alert.message': 'New message',
  'alert.edited': 'Corrected: {text}',
  'alert.recalled': 'Recalled: the message of {time}',
  'alert.burns': 'It is erased after reading.',
  'alert.touch': 'No sound until you tap the page',
};
