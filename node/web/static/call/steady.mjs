// @ts-check
// Keeps all frames of a call at one size and one pace. A sealed frame still
// shows its length, and with a codec that saves where little is said lengths
// tell pauses, and even phrases, to whoever sees the packets.
//
// The codec is told to use a constant rate, a little below the size: browsers
// take it more or less exactly, Firefox only after half a second. Each frame is
// then filled up to the size, or not sent at all.

/** Bytes of each frame before it is sealed; there are 50 in a second. */
export const FRAME = 80;

const OPUS = 'minptime=10;useinbandfec=1;cbr=1;maxaveragebitrate=28000'; // 70 bytes
const LOOSE = /^(b=|a=(fmtp|extmap|rtcp-fb|ptime|maxptime):)/; // what else moves size or pace, or tells how loud it is
const NEEDED = /^a=extmap:.*:(sdes:mid|ssrc-audio-level)$/; // not the count of packets, with which a browser shares a rate between speech and pictures

/**
 * A node's answer with Opus alone, at a constant rate, whatever else it asks for.
 * @param {string} answer
 * @param {boolean} [many] of a conference: it has pictures too, and its node picks voices by how loud they say they are
 */
export function steady(answer, many = false) {
  const [session, ...sections] = answer.split(/^(?=m=)/m);
  return session + sections.map((section) => {
    if (many && !section.startsWith('m=audio')) return section;
    const type = /^a=rtpmap:(\d+) opus\/48000/im.exec(section)?.[1];
    if (!type) throw new Error('call: an answer without Opus');
    const [media, ...lines] = section.split('\r\n');
    const kept = lines.filter((line) => (!LOOSE.test(line) || (many && NEEDED.test(line))) && (!line.startsWith('a=rtpmap:') || line.startsWith(`a=rtpmap:${type} `)));
    return [[...media.split(' ').slice(0, 3), type].join(' '), ...kept.slice(0, -1), `a=fmtp:${type} ${OPUS}`, ''].join('\r\n');
  }).join('');
}

/**
 * An Opus packet filled up to size with Opus' own padding (RFC 6716, section
 * 3.2.5), which every decoder skips; null when it is longer.
 * @param {Uint8Array} packet
 */
export function fit(packet, size = FRAME) {
  if (packet.length === size) return packet;
  if (packet.length === 0 || packet.length > size) return null;
  // Padding exists in the form with a byte that counts frames; the others are
  // written as that one: one frame, two of one length, two of any.
  let count = [1, 2, 0x80 | 2, packet[1]][packet[0] & 3];
  let begin = (packet[0] & 3) === 3 ? 2 : 1;
  let end = packet.length;
  if (count & 0x40) { // it has padding already
    for (let more = true; more;) {
      const n = packet[begin++];
      more = n === 255;
      end -= more ? 254 : n;
    }
    count &= ~0x40;
  }
  if (!(begin <= end)) return null; // no packet of Opus
  const rest = size - 2 - (end - begin);
  const out = new Uint8Array(size);
  out[0] = packet[0] | 3;
  out[1] = count;
  let at = 2;
  if (rest > 0) {
    out[1] |= 0x40;
    for (let left = rest - 1; ; left -= 255) { // a byte 255 stands for 254 more bytes and itself
      out[at++] = Math.min(left, 255);
      if (left < 255) break;
    }
  }
  out.set(packet.subarray(begin, end), at);
  return out;
}
