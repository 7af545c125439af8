// @ts-check
// Keeps a call's audio frames at a constant size and rate. Encryption does not hide a frame's
// length, and with a variable bit rate the lengths reveal pauses, and even phrases, to anyone who
// sees the packets.
//
// The codec is asked for a constant bit rate, slightly below the frame size. Browsers follow that
// only approximately, and Firefox only after half a second. Each frame is therefore padded to the
// exact size, or dropped if it is larger.

/** The size of each audio frame before encryption, in bytes. There are 50 frames a second. */
export const FRAME = 80;

const OPUS_PARAMETERS = 'minptime=10;useinbandfec=1;cbr=1;maxaveragebitrate=28000'; // 70 bytes
// SDP lines that could vary the frame size or rate, or reveal the audio level.
const STRIPPED_LINES = /^(b=|a=(fmtp|extmap|rtcp-fb|ptime|maxptime):)/;
// Transport-wide sequence numbers are left out: with them, a browser divides one bit rate between
// audio and video.
const CONFERENCE_EXTENSIONS = /^a=extmap:.*:(sdes:mid|ssrc-audio-level)$/;

/**
 * Rewrites the node's SDP answer to allow only Opus at a constant bit rate, whatever the answer
 * asked for.
 * @param {string} answer
 * @param {boolean} [conference] keep the video sections, and the audio levels by which the node selects speakers
 */
export function steady(answer, conference = false) {
  const [session, ...sections] = answer.split(/^(?=m=)/m);
  return session + sections.map((section) => {
    if (conference && !section.startsWith('m=audio')) return section;
    const type = /^a=rtpmap:(\d+) opus\/48000/im.exec(section)?.[1];
    if (!type) throw new Error('call: an answer without Opus');
    const [media, ...lines] = section.split('\r\n');
    const kept = lines.filter((line) => (!STRIPPED_LINES.test(line) || (conference && CONFERENCE_EXTENSIONS.test(line))) && (!line.startsWith('a=rtpmap:') || line.startsWith(`a=rtpmap:${type} `)));
    return [[...media.split(' ').slice(0, 3), type].join(' '), ...kept.slice(0, -1), `a=fmtp:${type} ${OPUS_PARAMETERS}`, ''].join('\r\n');
  }).join('');
}

/**
 * Pads an Opus packet to `size` bytes with Opus padding (RFC 6716, section 3.2.5), which every
 * decoder skips. Returns null if the packet is too long or invalid.
 * @param {Uint8Array} packet
 */
export function fit(packet, size = FRAME) {
  if (packet.length === size) return packet;
  if (packet.length === 0 || packet.length > size) return null;
  // Only code 3 packets, which have a frame count byte, can be padded. Codes 0 to 2 (one frame, two
  // equal frames, two unequal frames) are rewritten as code 3.
  let count = [1, 2, 0x80 | 2, packet[1]][packet[0] & 3];
  let begin = (packet[0] & 3) === 3 ? 2 : 1;
  let end = packet.length;
  if (count & 0x40) { // it has padding already
    for (let more = true; more;) {
      const n = packet[begin];
      begin++;
      more = n === 255;
      end -= more ? 254 : n;
    }
    count &= ~0x40;
  }
  if (!(begin <= end)) return null; // not a valid Opus packet
  const rest = size - 2 - (end - begin);
  const out = new Uint8Array(size);
  out[0] = packet[0] | 3;
  out[1] = count;
  let at = 2;
  if (rest > 0) {
    out[1] |= 0x40;
    for (let left = rest - 1; ; left -= 255) { // a byte 255 stands for 254 more bytes and itself
      out[at] = Math.min(left, 255);
      at++;
      if (left < 255) break;
    }
  }
  out.set(packet.subarray(begin, end), at);
  return out;
}
