// The commands with which a consumer ends and extends its deliveries. No call repeats a command that may have run.

import type { Argument } from '../client/connection.js'
import { nackArguments, reasonArguments } from './arguments.js'
import type { Failure } from './arguments.js'
import type { Delivery, Stream } from './delivery.js'
import type { RenewedConnection } from './renewed-connection.js'

export type PendingEntry = [id: string, owner: string, idleMs: number, deliveries: number]
/** How many deliveries a request has ended, or with EACH a code for every delivery. */
export type EndReply = number | number[]

/** The codes of EACH. Any other positive code stands for an entry without an open record. */
export const Ended = { Stored: 1, Cancelled: -1 } as const

/** Keeps a request whose connection was lost from meeting the consumer's next delivery with the same number. */
export interface LateGuard {
  /** A lost request may still take effect. */
  readonly hasStray: boolean
  /** Disarms the lost requests, ahead of the next request on the connection. */
  revoke(): void
  /** @param otherwise sends the request without the guard's words */
  send<Reply>(send: (words: Argument[]) => Promise<Reply>, otherwise: () => Promise<Reply>): Promise<Reply>
}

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
  /** The consumer serves a JobQueue, on a server that knows the options for its jobs. */
  hasJobOptions = false
  guard: LateGuard | undefined
  /** Counts the commands that were refused and then sent in another form, behind later requests. */
  fallbacks = 0
  #mayAskEach = true

  constructor(
    readonly connection: RenewedConnection,
    readonly group: string,
    readonly consumer: string,
  ) {}

  /** @param wantsEach asks for a code for each delivery, where the server and the user's permissions allow that */
  ack(ofOneStream: readonly Delivery[], wantsEach = false): Promise<EndReply> {
    const [{ stream }] = ofOneStream
    const asksEach = wantsEach && this.hasJobOptions && this.#mayAskEach
    if (!asksEach && !ofOneStream.some(hasReport)) return this.#send('XACK', stream, idsOf(ofOneStream))
    const words = asksEach ? ['EACH'] : []
    for (const { id, report } of ofOneStream) words.push(id, report?.result ?? '', report?.progress ?? '')
    return this.#send<EndReply>('XJOBDONE', stream, words).catch((error: Error) => {
      if (!asksEach || !/^(ERR|NOPERM) /.test(error.message)) throw error
      this.#mayAskEach = false
      return this.ack(ofOneStream)
    })
  }

  /** Fails or returns deliveries that have the same verdict. */
  nack(alike: readonly Delivery[]): Promise<EndReply> {
    const [{ stream, number, failure, verdict, report }] = alike
    const { reason, ...options } = failure?.options ?? RETURN
    const args = nackArguments(idsOf(alike), { ...options, owner: this.consumer })
    const numbered = ['DELIVERY', number, ...reasonArguments(reason)]
    const additions = number === 0 ? [] : verdict === undefined ? [numbered, ['UNSTARTED']] : [numbered]
    if (failure !== undefined && report?.stack !== undefined) additions.push(['STACK', report.stack], ['EACH'])
    return this.#sendGuarded('XNACK', stream, args, additions)
  }

  extend(alike: readonly Delivery[]): Promise<number[]> {
    const [{ stream, number }] = alike
    const args = [this.consumer, 'IDS', alike.length, ...idsOf(alike)]
    const additions: Argument[][] = number === 0 ? [] : [['DELIVERY', number]]
    // A failed attempt's progress must not reach the next delivery, which has the same number after a retry().
    const progress = alike.map(({ report, failure }) => (failure === undefined && report?.progress) || '')
    if (progress.some(Boolean))
      return this.#sendGuarded('XEXTEND', stream, args, [...additions, ['PROGRESS', ...progress]])
    this.guard?.revoke()
    return this.#sendWithOptions('XEXTEND', stream, args, additions)
  }

  pending(stream: Stream, count: number): Promise<PendingEntry[]> {
    return this.#send('XPENDING', stream, ['-', '+', count, this.consumer])
  }

  #sendGuarded<Reply>(
    name: Uppercase<string>,
    stream: Stream,
    args: Argument[],
    additions: Argument[][],
  ): Promise<Reply> {
    const otherwise = (): Promise<Reply> => this.#sendWithOptions(name, stream, args, additions)
    const send = (words: Argument[]): Promise<Reply> => this.#send(name, stream, args.concat(...additions, words))
    return this.guard?.send(send, otherwise) ?? otherwise()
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
      this.fallbacks++
      return this.#sendWithOptions(name, stream, args, additions.slice(0, -1))
    }
  }

  #send<Reply>(name: Uppercase<string>, { key }: Stream, args: readonly Argument[]): Promise<Reply> {
    return this.connection.request(current => current.textWithStoredKey<Reply>(name, key, this.group, args))
  }
}
