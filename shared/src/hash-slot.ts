// Maps a key to its cluster slot as Redis does: CRC-16/XMODEM of the key's hash tag, or of the whole key without one.

export const SLOT_COUNT = 16_384

const POLYNOMIAL = 0x1021
const OPEN_BRACE = 0x7b
const CLOSE_BRACE = 0x7d

const CRC_TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc & 0x8000 ? POLYNOMIAL : 0)
  return crc
})

/** The text between the first '{' and the next '}'; undefined if there is none or it is empty. */
export function hashTag(key: string): string | undefined {
  const open = key.indexOf('{')
  const close = open < 0 ? -1 : key.indexOf('}', open)
  return close > open + 1 ? key.slice(open + 1, close) : undefined
}

/** @param key latin1, one character per byte */
export function hashSlot(key: string): number {
  const hashed = hashTag(key) ?? key
  let crc = 0
  for (let i = 0; i < hashed.length; i++) crc = update(crc, hashed.charCodeAt(i))
  return crc & (SLOT_COUNT - 1)
}

/** hashSlot() of bytes[from, from + length). */
export function hashSlotOfBytes(bytes: Uint8Array, from: number, length: number): number {
  const end = from + length
  let open = from
  while (open < end && bytes[open] !== OPEN_BRACE) open++
  let close = open
  while (close < end && bytes[close] !== CLOSE_BRACE) close++
  const tagged = close < end && close > open + 1
  let crc = 0
  for (let i = tagged ? open + 1 : from, to = tagged ? close : end; i < to; i++) crc = update(crc, bytes[i])
  return crc & (SLOT_COUNT - 1)
}

function update(crc: number, byte: number): number {
  return (crc << 8) ^ CRC_TABLE[((crc >>> 8) ^ byte) & 0xff]
}
