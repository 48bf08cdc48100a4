// The bulk of the soak's data: many capped streams of incompressible entries, each with a group and one pending entry.
// An entry follows from its stream and its number, so every byte can be verified without keeping a copy.

import assert from 'node:assert/strict'
import { encodeCommand } from '../support/resp-client.js'
import type { RespClient } from '../support/resp-client.js'
import { Seeded } from '../support/seeded.js'

type Command = (string | number | Buffer)[]

const VALUE_BYTES = 1000
const NOISE = new Seeded(1).bytes(1 << 20)

export class SoakStreams {
  readonly #length: number
  /** For each stream, the number of its last acknowledged entry. */
  readonly #last: number[]
  /** The stream whose transaction is unanswered: a kill may or may not have kept it. */
  #inFlight: number | undefined

  constructor(count: number, bytes: number) {
    this.#length = Math.ceil(bytes / count / VALUE_BYTES)
    this.#last = Array<number>(count).fill(this.#length)
  }

  async fill(client: RespClient): Promise<void> {
    for (const stream of this.#last.keys()) {
      await pipeline(client, [
        ...Array.from({ length: this.#length - 1 }, (_, i) => this.#add(stream, i + 1)),
        ['XGROUP', 'CREATE', keyOf(stream), 'g', '$', 'MKSTREAM'],
        ...this.#advance(stream, this.#length),
      ])
    }
  }

  /** Appends to a random stream, trims it, delivers the new entry and acknowledges the one before. */
  async step(client: RespClient, rng: Seeded): Promise<void> {
    const stream = (this.#inFlight = rng.below(this.#last.length))
    await pipeline(client, this.#advance(stream, this.#last[stream] + 1))
    this.#last[stream]++
    this.#inFlight = undefined
  }

  /** Reads everything, and returns the keys that differ from what was acknowledged. */
  async verify(client: RespClient): Promise<string[]> {
    const wrong: string[] = []
    for (const stream of this.#last.keys()) {
      const key = keyOf(stream)
      const replies = await pipeline(client, [
        ['XRANGE', key, '-', '+'],
        ['XPENDING', key, 'g'],
      ])
      const actual = Buffer.concat(replies).toString('latin1')
      if (stream === this.#inFlight && actual !== this.#expected(stream)) this.#last[stream]++
      if (actual !== this.#expected(stream)) wrong.push(key)
    }
    this.#inFlight = undefined
    return wrong
  }

  #expected(stream: number): string {
    const last = this.#last[stream]
    let text = `*${this.#length}\r\n`
    for (let n = last - this.#length + 1; n <= last; n++) {
      text += `*2\r\n${bulk(`${n}-0`)}*2\r\n${bulk('v')}${bulk(valueOf(stream, n).toString('latin1'))}`
    }
    return `${text}*4\r\n:1\r\n${bulk(`${last}-0`).repeat(2)}*1\r\n*2\r\n${bulk(consumerOf(last))}${bulk('1')}`
  }

  #add(stream: number, n: number): Command {
    return ['XADD', keyOf(stream), 'MAXLEN', this.#length, n, 'v', valueOf(stream, n)]
  }

  #advance(stream: number, n: number): Command[] {
    const key = keyOf(stream)
    const deliver = ['XREADGROUP', 'GROUP', 'g', consumerOf(n), 'STREAMS', key, '>']
    return [['MULTI'], this.#add(stream, n), deliver, ['XACK', key, 'g', n - 1], ['EXEC']]
  }
}

async function pipeline(client: RespClient, commands: readonly Command[]): Promise<Buffer[]> {
  client.send(Buffer.concat(commands.map(encodeCommand)))
  const replies = await Promise.all(commands.map(() => client.reply()))
  for (const reply of replies) if (reply.toString('latin1', 0, 1) === '-') assert.fail(reply.toString())
  return replies
}

function valueOf(stream: number, n: number): Buffer {
  const at = (stream * 7919 + n * 1009) % (NOISE.length - VALUE_BYTES)
  return NOISE.subarray(at, at + VALUE_BYTES)
}

const keyOf = (stream: number): string => `bulk:${stream}`
const consumerOf = (n: number): string => `c${n % 2}`
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
