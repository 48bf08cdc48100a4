// Gives replies their RESP2 shape, whatever protocol and reply mapping the client was configured with.

/** Undoes `stringNumbers` and `replyMapping: 'resp3'`. Bulk strings are Buffers, so a string can only be a number. */
export function withPlainTypes(reply: unknown): unknown {
  if (typeof reply === 'string' || typeof reply === 'boolean') return Number(reply)
  if (Array.isArray(reply)) return reply.map(withPlainTypes)
  if (typeof reply !== 'object' || reply === null || Buffer.isBuffer(reply) || reply instanceof Error) return reply
  return Object.entries(reply).flatMap(([name, value]) => [Buffer.from(name), withPlainTypes(value)])
}

/** Undoes the nesting that differs in RESP3: stream reads are maps, and members come paired with their scores. */
export function withResp2Nesting(command: string, reply: unknown): unknown {
  if (!Array.isArray(reply)) return reply
  if (command === 'XREAD' || command === 'XREADGROUP') return Array.isArray(reply[0]) ? reply : pairsOf(reply)
  return Array.isArray(reply[0]) && /^Z(REV)?RANGE|^ZPOP/.test(command) ? reply.flat() : reply
}

/** The same reply with its bulk strings decoded as UTF-8. */
export function asText(reply: unknown): unknown {
  if (Buffer.isBuffer(reply)) return reply.toString()
  return Array.isArray(reply) ? reply.map(asText) : reply
}

/** `[a, b, c, d]` as `[[a, b], [c, d]]`. */
export function pairsOf<T>(flat: readonly T[]): [T, T][] {
  return Array.from({ length: flat.length / 2 }, (_, i): [T, T] => [flat[2 * i], flat[2 * i + 1]])
}

/** `[a, b, c, d]` as `{ a: b, c: d }`. */
export function objectOf<Fields = Record<string, unknown>>(flat: readonly unknown[]): Fields {
  return Object.fromEntries(pairsOf(flat)) as Fields
}

/** As objectOf(), decoding names and values as UTF-8. Of a name that comes twice the last value counts. */
export function decodeFields(words: readonly Buffer[]): Record<string, string> {
  const pairs: [string, string][] = []
  for (let i = 0; i + 1 < words.length; i += 2) pairs.push([words[i].toString(), words[i + 1].toString()])
  return Object.fromEntries(pairs)
}
