// The commands with which a consumer ends and extends its deliveries. Each call sends its command once.

import type { Argument } from '../client/connection.js'
import { nackArguments, reasonArguments } from './arguments.js'
import type { Failure } from './arguments.js'
import type { Delivery, Stream } from './delivery.js'
import type { RenewedConnection } from './renewed-connection.js'

export type PendingEntry = [id: string, owner: string, idleMs: number, deliveries: number]

const RETURN: Failure = { mode: 'silent', delayMs: 0 }

/** The deliveries of one XEXTEND or XNACK must have the same name. */
export function streamAndNumberOf({ stream, number }: Delivery): string {
  return `${number} ${stream.identity}`
}

/** Whether the acknowledgement has something for the job's record. */
export function hasReport({ report }: Delivery): boolean {
  return Boolean(report?.result || report?.progress)
}

function idsOf(deliveries: readonly Delivery[]): string[] {
  return deliveries.map(({ id }) => id)
}

export class ConsumerCommands {
  constructor(
    readonly connection: RenewedConnection,
    readonly group: string,
    readonly consumer: string,
  ) {}

  ack(ofOneStream: readonly Delivery[]): Promise<number> {
    const [{ stream }] = ofOneStream
    if (!ofOneStream.some(hasReport)) return this.#send('XACK', stream, idsOf(ofOneStream))
    const words: string[] = []
    for (const { id, report } of ofOneStream) words.push(id, report?.result ?? '', report?.progress ?? '')
    return this.#send('XJOBDONE', stream, words)
  }

  /** Fails or returns deliveries that have the same verdict. Resolves with the number of entries that it released. */
  nack(alike: readonly Delivery[]): Promise<number> {
    const [{ stream, number, failure, verdict }] = alike
    const { reason, ...options } = failure?.options ?? RETURN
    const args = nackArguments(idsOf(alike), { ...options, owner: this.consumer })
    const numbered = ['DELIVERY', number, ...reasonArguments(reason)]
    const additions = number === 0 ? [] : verdict === undefined ? [numbered, ['UNSTARTED']] : [numbered]
    return this.#sendWithOptions('XNACK', stream, args, additions)
  }

  extend(alike: readonly Delivery[]): Promise<number[]> {
    const [{ stream, number }] = alike
    const args = [this.consumer, 'IDS', alike.length, ...idsOf(alike)]
    const additions: Argument[][] = number === 0 ? [] : [['DELIVERY', number]]
    if (alike.some(({ report }) => report?.progress))
      additions.push(['PROGRESS', ...alike.map(({ report }) => report?.progress ?? '')])
    return this.#sendWithOptions('XEXTEND', stream, args, additions)
  }

  pending(stream: Stream, count: number): Promise<PendingEntry[]> {
    return this.#send('XPENDING', stream, ['-', '+', count, this.consumer])
  }

  /**
   * After ERR, resends without the last of the `additions`: during an upgrade, a primary may not know the options of
   * later releases.
   */
  async #sendWithOptions<Reply>(
    name: Uppercase<string>,
    stream: Stream,
    args: Argument[],
    additions: Argument[][],
  ): Promise<Reply> {
    try {
      return await this.#send(name, stream, args.concat(additions.flat()))
    } catch (error) {
      if (additions.length === 0 || !(error as Error).message.startsWith('ERR ')) throw error
      return this.#sendWithOptions(name, stream, args, additions.slice(0, -1))
    }
  }

  #send<Reply>(name: Uppercase<string>, { key }: Stream, args: readonly Argument[]): Promise<Reply> {
    return this.connection.request(current => current.textWithStoredKey<Reply>(name, key, this.group, args))
  }
}
