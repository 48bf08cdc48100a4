// A RESP client for loads that redis-benchmark cannot make: sends ready-made bytes and counts whole replies, without
// building values. It reads into one buffer: a client that makes garbage of each reply has its collector's threads
// take the cores from what is measured.

import { once } from 'node:events'
import net from 'node:net'
import type { Histogram } from 'hdr-histogram-js'

const CR = 13
const ROOM_BYTES_MIN = 64 * 1024

/** Where all load of this process goes: one process measures one server. */
export const target = { host: '127.0.0.1' }

/** End offset of the reply that starts at `at`, or -1 when it is not all there. */
export function replyEnd(bytes: Buffer, at: number): number {
  let left = 1
  while (left > 0) {
    // Lines are short: a call of indexOf for each would make this client slower than the servers.
    let eol = at
    while (eol < bytes.length && bytes[eol] !== CR) eol++
    if (eol + 1 >= bytes.length) return -1
    const type = bytes[at]
    let n = 0
    let negative = false
    if (type === 36 || type === 42) {
      for (let i = at + 1; i < eol; i++) {
        if (bytes[i] === 45) negative = true
        else n = n * 10 + bytes[i] - 48
      }
    }
    at = eol + 2
    left--
    if (negative) continue
    if (type === 36) at += n + 2
    if (type === 42) left += n
    if (at > bytes.length) return -1
  }
  return at
}

export function bulk(word: string | number): string {
  return `$${Buffer.byteLength(String(word))}\r\n${word}\r\n`
}

export function encode(...args: (string | number)[]): Buffer {
  return Buffer.from(`*${args.length}\r\n` + args.map(bulk).join(''))
}

export class WireClient {
  #socket: net.Socket
  /** [#from, #to) is a reply that is not all there. */
  #bytes = Buffer.allocUnsafe(ROOM_BYTES_MIN)
  #from = 0
  #to = 0
  #owed = 0
  #done: (() => void) | undefined
  /** First error reply seen; a benchmark that errs measures nothing. */
  fault: string | undefined
  /** Takes how long each send() took, in microseconds. */
  latencies: Histogram | undefined
  /** The bytes of the last whole reply; good until more come. */
  last: Buffer = Buffer.alloc(0)

  private constructor(port: number) {
    const onread = { buffer: () => this.#room(), callback: (bytes: number) => (this.#take(bytes), true) }
    this.#socket = net.connect({ port, host: target.host, noDelay: true, onread })
  }

  static async connect(port: number): Promise<WireClient> {
    const client = new WireClient(port)
    await once(client.#socket, 'connect')
    return client
  }

  /** Sends `commands` commands in one piece and resolves when as many replies have come. */
  async send(bytes: Buffer, commands: number): Promise<void> {
    this.#owed += commands
    const all = new Promise<void>(resolve => (this.#done = resolve))
    const began = performance.now()
    this.#socket.write(bytes)
    await all
    this.latencies?.recordValue(Math.max(1, Math.round((performance.now() - began) * 1000)))
    if (this.fault !== undefined) throw new Error(`the server answered: ${this.fault}`)
  }

  close(): void {
    this.#socket.destroy()
  }

  #room(): Buffer {
    if (this.#from === this.#to) this.#from = this.#to = 0
    if (this.#bytes.length - this.#to < ROOM_BYTES_MIN) {
      const begun = this.#bytes.subarray(this.#from, this.#to)
      const wanted = begun.length + ROOM_BYTES_MIN
      if (wanted > this.#bytes.length) this.#bytes = Buffer.allocUnsafe(2 * wanted)
      this.#from = 0
      this.#to = begun.copy(this.#bytes)
    }
    return this.#bytes.subarray(this.#to)
  }

  #take(arrivedBytes: number): void {
    const bytes = this.#bytes.subarray(0, (this.#to += arrivedBytes))
    let at = this.#from
    while (at < bytes.length) {
      const end = replyEnd(bytes, at)
      if (end < 0) break
      if (bytes[at] === 45) this.fault ??= bytes.toString('latin1', at + 1, end - 2)
      this.last = bytes.subarray(at, end)
      at = end
      this.#owed--
    }
    this.#from = at
    if (this.#owed === 0) this.#done?.()
  }
}

/** On a connection of their own; resolves when all are answered. */
export async function sendAll(port: number, commands: readonly Buffer[]): Promise<void> {
  const client = await WireClient.connect(port)
  await client.send(Buffer.concat(commands), commands.length)
  client.close()
}

/** Sends the commands of `count` items, waiting for the replies whenever `pipeline` commands or more have gone out. */
export async function sendInBatches(
  port: number,
  count: number,
  pipeline: number,
  commandsOf: (i: number) => Buffer[],
): Promise<void> {
  const client = await WireClient.connect(port)
  for (let i = 0; i < count;) {
    const commands: Buffer[] = []
    while (i < count && commands.length < pipeline) commands.push(...commandsOf(i++))
    await client.send(Buffer.concat(commands), commands.length)
  }
  client.close()
}
