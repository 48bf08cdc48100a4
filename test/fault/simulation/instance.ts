// A complete server inside the simulation, and its socketless clients.

import { closeSync, unlinkSync } from 'node:fs'
import type { Clock } from 'millrace-shared/clock'
import { createLog } from '../../../src/base/log.js'
import { Config } from '../../../src/config/config.js'
import type { ConfigValues } from '../../../src/config/config-options.js'
import type { ClientSession } from '../../../src/exec/clients/session.js'
import { ColdWakeups } from '../../../src/exec/scheduler/cold-wakeups.js'
import { RequestParser } from '../../../src/resp/request-parser.js'
import { MillraceServer } from '../../../src/server/server.js'
import { ColdAccess } from '../../../src/storage/cache/cold-access.js'
import { systemFiles } from '../../../src/storage/wal/journal-segment.js'
import type { JournalFiles } from '../../../src/storage/wal/journal-segment.js'
import { FakeTransport } from '../../support/exec-harness.js'
import { encodeCommand } from '../../support/resp-client.js'
import { SteppedDevice } from './stepped-device.js'
import { SteppedStorage } from './stepped-storage.js'
import type { Command } from './workload.js'

const READ_BYTES = 256 * 1024

/** Real files without the thread pool. A killed process loses nothing that it wrote, so syncs need do nothing. */
const journalFiles: JournalFiles = {
  ...systemFiles,
  reserve: () => 0,
  sync: (_fd, done) => void setImmediate(() => done(null)),
  syncNow: () => null,
  syncDirectory: (_path, done) => void setImmediate(() => done(null)),
  close: closeSync,
  remove: unlinkSync,
}

let pendingWakeups = (): number => 0
const { missed } = ColdWakeups.prototype
ColdWakeups.prototype.missed = function (...args) {
  pendingWakeups = () => this.pending.size
  missed.apply(this, args)
}

// An acknowledgement trims only what is in memory. Here it reads the rest, so that both servers trim at the same time.
ColdAccess.prototype.ifResident = read => read()

/** Whether a woken client still waits for cold data. The clock must not advance before it is served. */
export function isWakeupPending(): boolean {
  return pendingWakeups() > 0
}

export class Instance {
  server!: MillraceServer
  storage!: SteppedStorage
  device!: SteppedDevice
  readonly #warnings: string[] = []
  #failed = false

  static async start(values: Partial<ConfigValues>, clock: Clock): Promise<Instance> {
    const instance = new Instance()
    instance.server = await MillraceServer.start({
      // A scrub's child process would not follow the virtual clock.
      config: new Config({ port: 0, bind: ['127.0.0.1'], enableDebugCommand: 'yes', scrubInterval: 0, ...values }),
      log: createLog('warning', { write: line => void instance.#warnings.push(line) }),
      clock,
      journalFiles,
      checkpointSink: environment => (instance.storage = new SteppedStorage(environment)),
      rowFile: file => (instance.device = new SteppedDevice(file)),
      onListening: ({ timers }) => void (timers.manual = true),
      onStopped: code => void (instance.#failed ||= code !== 0),
    })
    return instance
  }

  assertRunning(): void {
    if (this.#failed) throw new Error(`the server stopped:\n${this.#warnings.join('')}`)
  }

  close(): Promise<void> {
    for (const session of Array.from(this.server.sessions())) session.onClose()
    return this.server.close({ save: false, now: true })
  }
}

export class Client {
  readonly session: ClientSession
  readonly #transport = new FakeTransport()
  readonly #parser = new RequestParser(2 ** 29)
  #stopped = false

  constructor({ server }: Instance) {
    this.session = server.network.accept(this.#transport)
    Object.assign(this.#transport, { peek: () => this.#parser.peek() })
    this.#transport.onResume = () => {
      this.#stopped = false
      this.#parse()
    }
  }

  get blocked(): boolean {
    return this.session.waiter !== undefined
  }

  get received(): string {
    return this.#transport.sent
  }

  /** Whether every command was executed; replies may still wait for the journal. */
  get executed(): boolean {
    return !this.#stopped || this.session.closing
  }

  take(): string {
    const { sent } = this.#transport
    this.#transport.sent = ''
    return sent
  }

  send(commands: readonly Command[]): void {
    const bytes = Buffer.concat(commands.map(encodeCommand))
    for (let at = 0; at < bytes.length; at += READ_BYTES) {
      this.#parser.feed(bytes.subarray(at, at + READ_BYTES))
      this.#parse()
    }
  }

  /** A stalled client takes no output, which suspends a long reply. */
  stall(stalled: boolean): void {
    this.#transport.unsentBytes = stalled ? 16 << 20 : 0
    if (!stalled) this.session.onDrain()
  }

  close(): void {
    this.session.onClose()
  }

  #parse(): void {
    while (!this.#stopped) {
      const request = this.#parser.next()
      // A real connection ends here once a long reply has been given up.
      if (request === undefined) return this.#transport.isOutputLost ? this.session.onInputEnd() : undefined
      this.#stopped = this.session.onRequest(request) === 'stop'
    }
  }
}
