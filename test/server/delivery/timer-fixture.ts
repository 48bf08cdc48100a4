// A server on a controlled clock, whose timers run only when the test lets time pass.

import { Redis } from 'ioredis'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import type { ConfigValues } from '../../../src/config/config.js'
import type { MillraceServer, ServerOptions } from '../../../src/server/server.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

export const START_MS = 1_800_000_000_000
export const QUIET = { out: () => undefined, err: () => undefined }

export class TimerFixture {
  readonly clock = new FakeClock(START_MS)
  dir: string
  server!: MillraceServer
  client!: Redis

  constructor(
    readonly t: Test,
    readonly values: Partial<ConfigValues>,
    readonly options: Pick<ServerOptions, 'journalFiles' | 'rowFile'>,
  ) {
    this.dir = tempDir(t)
  }

  static async start(t: Test, values: Partial<ConfigValues> = {}, options: TimerFixture['options'] = {}) {
    const fixture = new TimerFixture(t, values, options)
    await fixture.open()
    return fixture
  }

  async open(): Promise<void> {
    const manual = ({ timers }: MillraceServer): void => void (timers.manual = true)
    const options = { clock: this.clock, ...this.options }
    this.server = (await startInProcess(this.t, this.dir, this.values, manual, options)).server
    this.client = this.connect()
  }

  connect(): Redis {
    const client = new Redis(this.server.tcpPort, '127.0.0.1', { protocol: 2, retryStrategy: () => null })
    this.t.teardown(() => client.disconnect())
    return client
  }

  async close(save: boolean): Promise<void> {
    this.client.disconnect()
    await this.server.close({ save })
  }

  /** Restarts from the last checkpoint and the journal, which must give the same data. */
  async replay(): Promise<void> {
    const digest = await this.run('DEBUG DIGEST')
    await this.close(false)
    await this.open()
    this.t.equal(await this.run('DEBUG DIGEST'), digest, 'the same data after replay')
  }

  /** Runs commands separated by semicolons; returns the last reply. */
  async run(commands: string): Promise<unknown> {
    const words = commands.split(';').map(command => command.trim().split(' '))
    return (await Promise.all(words.map(([name, ...args]) => this.client.call(name, args)))).at(-1)
  }

  /** Runs a command `count` times, with `#` standing for 1, 2 and so on. */
  repeat(count: number, command: string): Promise<unknown> {
    return this.run(Array.from({ length: count }, (_, i) => command.replaceAll('#', String(i + 1))).join(';'))
  }

  pass(ms: number): void {
    this.clock.advance(ms)
    this.server.timers.runDue()
  }

  /** The first value of each entry. */
  async contents(key: string): Promise<string> {
    return (await this.client.xrange(key, '-', '+')).map(([, fields]) => fields[1]).join(' ')
  }

  async config(args: string): Promise<Record<string, unknown>> {
    const reply = (await this.run(`XCFGGET ${args}`)) as unknown[]
    return Object.fromEntries(reply.flatMap((name, i) => (i % 2 === 0 ? [[name, reply[i + 1]]] : [])))
  }

  async info(name: string): Promise<number> {
    return Number(new RegExp(`delivery_${name}:(\\d+)`).exec(await this.client.info('delivery'))?.[1])
  }
}
