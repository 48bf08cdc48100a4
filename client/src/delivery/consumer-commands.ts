// The commands with which a consumer ends and extends its deliveries. No call repeats a command that may have run.

import type { Argument } from '../common/connection.js'
import { asText } from '../common/replies.js'
import { nackArguments } from './arguments.js'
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
  /** @param send appends the guard's words to its request */
  send<Reply>(send: (words: Argument[]) => Promise<Reply>): Promise<Reply>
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
  /** The consumer serves a JobQueue. */
  hasJobOptions = false
  guard: LateGuard | undefined
  /** Counts the commands that the guard has sent again, behind later requests. */
  resends = 0

  constructor(
    readonly connection: RenewedConnection,
    readonly group: string,
    readonly consumer: string,
  ) {}

  /** @param asksEach asks a JobQueue's server for a code for each delivery */
  ack(ofOneStream: readonly Delivery[], asksEach = false): Promise<EndReply> {
    const [{ stream }] = ofOneStream
    if (!asksEach && !ofOneStream.some(hasReport)) return this.#send('XACK', stream, idsOf(ofOneStream))
    const words = asksEach ? ['EACH'] : []
    for (const { id, report } of ofOneStream) words.push(id, report?.result ?? '', report?.progress ?? '')
    return this.#send('XJOBDONE', stream, words)
  }

  /** Fails or returns deliveries that have the same verdict. */
  nack(alike: readonly Delivery[]): Promise<EndReply> {
    const [{ stream, number, failure, verdict, report }] = alike
    const args = nackArguments(idsOf(alike), { ...(failure?.options ?? RETURN), owner: this.consumer })
    args.push('DELIVERY', number)
    if (verdict === undefined) args.push('UNSTARTED')
    if (failure !== undefined && report?.stack !== undefined) args.push('STACK', report.stack, 'EACH')
    return this.#sendGuarded('XNACK', stream, args)
  }

  extend(alike: readonly Delivery[]): Promise<number[]> {
    const [{ stream, number }] = alike
    const args = [this.consumer, 'IDS', alike.length, ...idsOf(alike), 'DELIVERY', number]
    // A failed attempt's progress must not reach the next delivery, which has the same number after a retry().
    const progress = alike.map(({ report, failure }) => (failure === undefined && report?.progress) || '')
    if (progress.some(Boolean)) return this.#sendGuarded('XEXTEND', stream, [...args, 'PROGRESS', ...progress])
    this.guard?.revoke()
    return this.#send('XEXTEND', stream, args)
  }

  pending(stream: Stream, count: number): Promise<PendingEntry[]> {
    return this.#send('XPENDING', stream, ['-', '+', count, this.consumer])
  }

  #sendGuarded<Reply>(name: Uppercase<string>, stream: Stream, args: Argument[]): Promise<Reply> {
    const send = (words: Argument[]): Promise<Reply> => this.#send(name, stream, args.concat(words))
    return this.guard?.send(send) ?? send([])
  }

  #send<Reply>(name: Uppercase<string>, { key }: Stream, args: readonly Argument[]): Promise<Reply> {
    return this.connection.request(
      async node => asText(await node.sendAround(name, [], key, this.group, args)) as Reply,
    )
  }
}
