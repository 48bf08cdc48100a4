// An executor without sockets and disk: clients are fake transports, the journal a list, time a FakeClock. Commands are
// the table the test gives; ticks end when the test says so.

import { FakeClock } from 'millrace-shared/clock'
import { AclUsers } from '../../src/commands/acl/acl-users.js'
import { Config } from '../../src/config/config.js'
import type { Server } from '../../src/commands/table/server.js'
import type { CommandSpec } from '../../src/commands/table/spec.js'
import { CommandTable } from '../../src/commands/table/table.js'
import { transactionCommands } from '../../src/commands/connection/transaction.js'
import { ClientMemory } from '../../src/exec/clients/client-memory.js'
import { Eviction } from '../../src/memory/eviction.js'
import { Executor } from '../../src/exec/executor.js'
import type { ExecutorParts } from '../../src/exec/executor-parts.js'
import { Latency } from '../../src/metrics/latency.js'
import { MemoryGuard } from '../../src/memory/memory-guard.js'
import { OutputLimits } from '../../src/exec/clients/output-limits.js'
import { ClientSession } from '../../src/exec/clients/session.js'
import { SessionRegistry } from '../../src/exec/clients/session-registry.js'
import { SlowlogList } from '../../src/metrics/slowlog.js'
import { ServerStats } from '../../src/metrics/stats.js'
import type { Transport } from '../../src/exec/clients/transport.js'
import { requestOf } from '../../src/resp/request.js'
import type { Request } from '../../src/resp/request.js'
import type { EffectArgument, EffectSink } from '../../src/storage/wal/effects.js'
import { AMPLE_DISK } from './ample-disk.js'
import { effectWords } from './effect-words.js'
import { STANDALONE } from './standalone.js'
import { fixtureForm, MemoryRows } from './memory-rows.js'
import { withQueues } from '../../src/commands/queue/queues-of.js'
import { Keyspace } from '../../src/keyspace/keyspace.js'
import { Seeded } from './seeded.js'
import { ReplyBudget } from '../../src/exec/clients/reply-budget.js'
import { SlowReaders } from '../../src/exec/clients/slow-readers.js'

export class FakeTransport implements Transport {
  address = '127.0.0.1:1'
  localAddress = '127.0.0.1:2'
  unix = false
  fd = 7
  unsentBytes = 0
  unsentChunks = 0
  bufferedInputBytes = 0
  freeInputBytes = 0
  closed = false
  isOutputLost = false
  sent = ''
  ended = false
  destroyed = false
  /** Commands the client sent while parsing was stopped. */
  readonly pending: (readonly (string | number)[])[] = []
  onResume: () => void = () => undefined
  send(chunks: Buffer[]): void {
    this.sent += Buffer.concat(chunks).toString('latin1')
  }
  resume(): void {
    this.onResume()
  }
  destroy(): void {
    this.destroyed = true
  }
  abandonOutput(): void {
    this.isOutputLost = true
  }
  endAfterSend(): void {
    this.ended = true
  }
  pauseReading(): void {}
  setParserLimits(): void {}
}

/** One line per effect: '<database>:<arguments>'; a record is a list of them. */
export class FakeSink implements EffectSink {
  readonly records: string[][] = []
  #open: string[] | undefined
  begin(): void {
    if (this.#open !== undefined) throw new Error('a record is open already')
    this.#open = []
  }
  add(database: number, args: readonly EffectArgument[]): void {
    this.#open!.push(`${database}:${effectWords(args).map(String).join(' ')}`)
  }
  addRequest(database: number, request: Request): void {
    this.add(database, [request.encoded()])
  }
  end(): void {
    this.records.push(this.#open!)
    this.#open = undefined
  }
  abandon(): void {
    this.#open = undefined
  }
}

export class ExecHarness {
  readonly clock = new FakeClock(1_000_000)
  readonly config = new Config()
  readonly stats = new ServerStats()
  readonly slowlog = new SlowlogList()
  readonly latency = new Latency(this.stats)
  readonly sessions = new SessionRegistry()
  readonly sink = new FakeSink()
  readonly table: CommandTable
  readonly executor: Executor
  readonly #random = new Seeded(1)
  readonly rows = new MemoryRows(undefined, fixtureForm.packedMaxBytes)
  readonly clientMemory = new ClientMemory({
    sessions: this.sessions,
    log: undefined,
    evicted: () => this.stats.evictedClients++,
  })
  readonly eviction = new Eviction(() => this.#random.fraction())
  readonly memory = new MemoryGuard({
    clock: this.clock,
    clients: this.clientMemory,
    eviction: this.eviction,
    keyspace: () => this.executor.keyspace,
    cache: () => this.rows.cache,
    cleanBytes: () => 0,
    checkpoints: () => 0,
    luaBytes: () => 0,
    mayEvict: () => this.durability.writeFault === undefined,
    background: work => this.executor.runner.background(work),
    evict: ({ db, entry }) => this.executor.runner.removals.evict(db, entry.name, 'DEL'),
    wantCheckpoint: () => undefined,
    took: () => undefined,
  })
  /** Its writeFault may be set. */
  readonly durability: { writeFault: string | undefined; congested: boolean } = {
    ...AMPLE_DISK,
    writeFault: undefined,
    congested: false,
  }
  /** Calls of commit that were not answered; with holdCommits they stay here. */
  readonly commits: ((fault?: string) => void)[] = []
  holdCommits = false
  readonly panics: unknown[] = []
  readonly damages: string[] = []
  /** Clients closed for taking nothing of a long reply. */
  readonly stalled: number[] = []
  readonly cutOff: string[] = []
  replyBytesMax = 1 << 30
  readonly replies = new ReplyBudget({ bytesMax: () => this.replyBytesMax, pinnedBytes: () => 0 })
  readonly slowReaders = new SlowReaders(
    {
      clock: this.clock,
      stallTimeoutMs: () => this.config.values.replyStallTimeout * 1000,
      diskBytesMax: () => Infinity,
      closing: session => this.stalled.push(session.id),
    },
    this.replies,
  )

  constructor(commands: readonly CommandSpec<never>[]) {
    this.table = new CommandTable([...transactionCommands, ...commands])
    const keyspace = new Keyspace({ rows: this.rows, databases: 16, clock: this.clock, extend: withQueues })
    const executor = () => this.executor
    const server = {
      replyBudget: this.replies,
      clock: this.clock,
      config: this.config,
      users: new AclUsers(this.table, this.config),
      durability: this.durability,
      replication: STANDALONE,
      get pubsub() {
        return executor().pubsub
      },
      get followers() {
        return executor().runner.followers
      },
      get tracking() {
        return executor().tracking
      },
      session: (id: number) => this.sessions.get(id),
      monitor: (session: ClientSession) => this.executor.monitors.add(session),
    } as unknown as Server
    const parts: ExecutorParts = {
      server,
      clock: this.clock,
      table: this.table,
      commit: done => {
        if (this.holdCommits) this.commits.push(done)
        else done()
      },
      stats: this.stats,
      slowlog: this.slowlog,
      latency: this.latency,
      sessions: this.sessions,
      outputLimits: new OutputLimits(this.config.values.clientOutputBufferLimit, () => undefined),
      memory: this.memory,
      clientMemory: this.clientMemory,
      preamble: { isDue: false, take: () => [] },
      panic: error => this.panics.push(error),
      corrupt: error => {
        this.damages.push(error.message)
        return `CORRUPT ${error.message}`
      },
      replies: this.replies,
      cutOff: (_session, error) => this.cutOff.push(error.message),
    }
    this.executor = new Executor(parts, keyspace, this.sink)
  }

  client(): FakeClient {
    const transport = new FakeTransport()
    const session = new ClientSession(this.sessions.newId(), transport, this.executor)
    this.sessions.add(session)
    return new FakeClient(session, transport, this.executor)
  }

  /** Ends the tick: replies leave, unless commits are held. */
  endTick(): void {
    this.executor.tick.end()
  }

  close(): void {
    this.executor.deadlines.close()
    this.memory.stop()
    this.slowReaders.stop()
  }
}

export class FakeClient {
  #stopped = false
  constructor(
    readonly session: ClientSession,
    readonly transport: FakeTransport,
    readonly executor: Executor,
  ) {
    transport.onResume = () => {
      this.#stopped = false
      while (!this.#stopped && transport.pending.length > 0) this.#hand(transport.pending.shift()!)
    }
  }

  /** Sends a command; it is executed now unless the server stopped parsing. */
  send(...args: readonly (string | number)[]): void {
    if (this.#stopped) this.transport.pending.push(args)
    else this.#hand(args)
  }

  /** Sends a command, ends the tick and returns everything received since the last call. */
  ask(...args: readonly (string | number)[]): string {
    this.send(...args)
    this.executor.tick.end()
    return this.received()
  }

  received(): string {
    const text = this.transport.sent
    this.transport.sent = ''
    return text
  }

  #hand(args: readonly (string | number)[]): void {
    this.#stopped = this.session.onRequest(requestOf(args)) === 'stop'
  }
}
