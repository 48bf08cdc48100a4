// What the simulation offers to a model that drives it, and how a model talks to the servers.

import assert from 'node:assert/strict'
import RedisParser from 'redis-parser'
import type { Seeded } from '../../support/seeded.js'
import type { ClockStep } from './clock-rule.js'
import { SCRIPTS } from './templates.js'
import type { Command } from './workload.js'

export interface ModelHost {
  nowMs(): number
  /** The time since the last restart. The models' ACKWAITs are so short that each is also the grace period. */
  uptimeMs(): number
  /** Resolves with the raw reply to the last command. */
  send(commands: readonly Command[]): Promise<string>
  /** Advances the clock and runs the timers. */
  pass(ms: number): Promise<void>
  note(event: string): void
  /** Lowers the quota below what is in use. */
  fillDisk(): Promise<void>
}

export interface Model {
  start(): Promise<void>
  step(): Promise<void>
  /** The wall clock was set, and the servers have corrected their deadlines. */
  clockStepped(step: ClockStep): Promise<void>
  verify(): Promise<void>
  /** Fills the disk and empties the queues. */
  drain(): Promise<void>
}

export class ModelClient {
  /** Whether the last command was sent outside a transaction or script. */
  wasDirect = true

  constructor(
    private readonly rng: Seeded,
    private readonly host: ModelHost,
  ) {}

  /** Directly, in a transaction or in a script. An error becomes its code. */
  async call(line: string, isDirect = false): Promise<unknown> {
    const command = line.split(' ')
    const commands =
      isDirect || this.rng.chance(0.8)
        ? [command]
        : this.rng.pick([[['MULTI'], command, ['EXEC']], [['EVAL', SCRIPTS.call, '0', ...command]]])
    this.wasDirect = commands[0] === command
    const raw = await this.host.send(commands)
    let reply: unknown
    const parser = new RedisParser({
      returnReply: value => (reply = value),
      returnError: error => (reply = error.message.split(' ')[0]),
    })
    parser.execute(Buffer.from(commands.length > 1 ? raw.slice('*1\r\n'.length) : raw, 'latin1'))
    return reply
  }

  async expect(line: string, reply: unknown): Promise<void> {
    assert.deepEqual({ line, reply: await this.call(line) }, { line, reply })
  }

  async expectFields(line: string, fields: Record<string, number>): Promise<void> {
    const reply = (await this.call(line)) as unknown[]
    assert.deepEqual(Object.fromEntries(Object.keys(fields).map(name => [name, fieldIn(reply, name)])), fields)
  }

  /** Replaces the stream `jobs` by a copy, or renames it and back. */
  async move(): Promise<void> {
    if (this.rng.chance(0.5)) await this.expect('COPY jobs other', 1)
    else await this.expect('RENAME jobs other', 'OK')
    await this.expect('RENAME other jobs', 'OK')
  }
}

export function fieldIn(reply: readonly unknown[], name: string): unknown {
  return reply[reply.indexOf(name) + 1]
}

export function pickWeighted<T>(rng: Seeded, choices: readonly (readonly [weight: number, T])[]): T {
  return rng.pick(choices.flatMap(([weight, choice]) => Array<T>(weight).fill(choice)))
}
