// Makes an ioredis client resolve chosen commands with the bytes of their array replies, while it still routes,
// redirects and resends them. It has no option for that, so its decoder is handed each such reply as a bulk string.

import type { Cluster, Redis } from 'ioredis'
import { joinPooled } from './pooled-bytes.js'

const [LF, CR, MINUS, ZERO] = Buffer.from('\n\r-0')
const [ARRAY, SET, PUSH, MAP, BULK, VERBATIM, BULK_ERROR] = Buffer.from('*~>%$=!')
const CRLF = Buffer.from('\r\n')

/**
 * Call while no request is under way. Whoever gets such a reply may release() it.
 * @param names of the commands, as they are sent
 */
export function leaveUndecoded(client: Redis | Cluster, names: ReadonlySet<string>): void {
  const watch = (node: Redis): void => {
    if (node.status === 'ready') intercept(node, names)
    node.on('ready', () => intercept(node, names))
  }
  if (!client.isCluster) return watch(client as Redis)
  for (const node of (client as Cluster).nodes()) watch(node)
  client.on('+node', watch)
}

function intercept(node: Redis, names: ReadonlySet<string>): void {
  const { stream } = node
  const decode = stream.listeners('data')[0] as (bytes: Buffer) => void
  const framer = new ReplyFramer()
  let held: Buffer[] | undefined
  stream.on('data', (chunk: Buffer) => {
    for (let from = 0, to; from < chunk.length; from = to) {
      const begins = framer.isBetweenReplies && chunk[from] === ARRAY
      if (begins && names.has(node.commandQueue.peekFront()?.command.name ?? '')) held = []
      to = framer.pass(chunk, from)
      if (held === undefined) decode(chunk.subarray(from, to))
      else held.push(chunk.subarray(from, to))
      if (held === undefined || !framer.isBetweenReplies) continue
      const header = Buffer.from(`$${held.reduce((sum, part) => sum + part.length, 0)}\r\n`)
      decode(joinPooled([header, ...held, CRLF]))
      held = undefined
    }
  })
  stream.off('data', decode)
}

/** Finds the ends of RESP2 and RESP3 replies, wherever their chunks end. */
export class ReplyFramer {
  /** The values of this reply whose first line has not ended yet. */
  #values = 0
  /** The bytes of a string that are still to come, with its line end. */
  #bytes = 0
  /** Of a line that has begun: its first byte, and its number so far, which is negative for a null. */
  #type = 0
  #number = 0

  get isBetweenReplies(): boolean {
    return this.#values === 0 && this.#bytes === 0
  }

  /** Returns the end of the reply, or else that of the chunk. */
  pass(chunk: Buffer, from: number): number {
    const { length } = chunk
    let values = this.isBetweenReplies ? 1 : this.#values
    let [at, type, number] = [from + this.#bytes, this.#type, this.#number]
    while (values > 0 && at < length) {
      if (type === 0) type = chunk[at++]
      for (let byte; at < length && (byte = chunk[at]) !== LF; at++) {
        if (byte !== CR) number = byte === MINUS ? -1 : number * 10 + byte - ZERO
      }
      if (at === length) break
      at++
      values--
      if (number >= 0) {
        if (type === BULK || type === VERBATIM || type === BULK_ERROR) at += number + CRLF.length
        else if (type === ARRAY || type === SET || type === PUSH) values += number
        else if (type === MAP) values += 2 * number
      }
      type = number = 0
    }
    ;[this.#values, this.#bytes, this.#type, this.#number] = [values, Math.max(at - length, 0), type, number]
    return Math.min(at, length)
  }
}
