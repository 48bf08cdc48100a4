// The composition root: builds every part, connects them, and presents them to commands as one Server.
//
// A start opens the data directory and LMDB, listens, loads the key directory, replays the journal, and then starts the
// background work. Clients get -LOADING until the replay has ended.

import { randomBytes } from 'node:crypto'
import type { Clock } from 'millrace-shared/clock'
import { systemClock } from 'millrace-shared/clock'
import { Archiver, checkArchiveDir } from '../archive/archiver.js'
import { removeOutbox } from '../archive/outbox.js'
import { versionNumber } from '../base/version.js'
import type { Config } from '../config/config.js'
import type { Log } from '../base/log.js'
import { agentSetup, ClusterAgent } from '../cluster/agent.js'
import { ClusterFrontend } from '../cluster/clients/frontend.js'
import { Resharding } from '../cluster/reshard/resharding.js'
import { AclUsers } from '../commands/acl/acl-users.js'
import { commandTable } from '../commands/all-commands.js'
import type { Durability, Server } from '../commands/table/server.js'
import { CorruptionLog } from '../exec/corruption-log.js'
import { Executor } from '../exec/executor.js'
import type { ExecutorParts } from '../exec/executor-parts.js'
import type { TimerDriver } from '../exec/timers/timer-driver.js'
import type { HttpLink } from '../http/http-service.js'
import { Latency } from '../metrics/latency.js'
import { followConfig } from './live-config.js'
import { LoopDelay } from '../metrics/loop-delay.js'
import { MemoryControl } from './memory-control.js'
import { OutputLimits } from '../exec/clients/output-limits.js'
import { ScriptHost } from '../scripting/script-host.js'
import type { ClientSession } from '../exec/clients/session.js'
import { SessionRegistry } from '../exec/clients/session-registry.js'
import { SlowlogList } from '../metrics/slowlog.js'
import { ServerStats } from '../metrics/stats.js'
import type { StallAlarm } from '../native/stall-alarm.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { ReplicationManager } from '../replication/manager.js'
import { AutonomousChanges } from './autonomous-changes.js'
import { Dataset } from './dataset.js'
import type { StoreOverrides } from './dataset.js'
import { publicAddress } from './endpoints.js'
import { Network } from './network.js'
import { Shutdown } from './shutdown.js'
import type { ShutdownEvents } from './shutdown.js'
import { TlsControl } from './tls-control.js'
import { Vacuum } from './vacuum.js'

export interface ServerOptions extends StoreOverrides, ShutdownEvents {
  readonly config: Config
  readonly log: Log
  readonly clock?: Clock
  /** memory-budget applies to the measured memory of the whole process, not only to the server's estimates. */
  readonly measuresProcess?: boolean
  readonly stallAlarm?: StallAlarm
  /** Carries the requests of http-port when another process listens on that port. */
  readonly httpLink?: HttpLink
  /** `millrace cluster host` or `dev` has started the process. */
  readonly isSupervised?: boolean
  /** Called when clients can connect. Loading begins when its result has settled. */
  readonly onListening?: (server: MillraceServer) => void | Promise<void>
}

export class MillraceServer implements Server {
  readonly clock: Clock
  readonly config: Config
  readonly log: Log
  readonly table = commandTable()
  readonly stats = new ServerStats()
  readonly slowlog = new SlowlogList()
  readonly latency = new Latency(this.stats)
  readonly loopDelay = new LoopDelay()
  readonly runId = randomBytes(20).toString('hex')
  readonly tls: TlsControl
  readonly users: AclUsers
  readonly scripts: ScriptHost
  readonly memory: MemoryControl
  readonly timers: TimerDriver
  readonly replication: ReplicationManager
  readonly clusterNode: ClusterAgent | undefined
  readonly cluster: ClusterFrontend | undefined
  readonly slotMoves: Resharding | undefined
  readonly archiver: Archiver | undefined
  readonly vacuum: Vacuum
  readonly integrity: Dataset['integrity']
  readonly longReplies: Server['longReplies']
  readonly replyBudget: Server['replyBudget']
  readonly pubsub: Server['pubsub']
  readonly followers: Server['followers']
  readonly tracking: Server['tracking']
  readonly startedAtMs: number
  activeExpire = true

  readonly registry = new SessionRegistry()
  readonly dataset: Dataset
  readonly executor: Executor
  readonly autonomous: AutonomousChanges
  readonly network: Network
  readonly took = (event: string, ms: number): void => this.latency.sample(event, ms, this.clock.nowMs())
  readonly #corruptionLog: CorruptionLog
  readonly #outputLimits: OutputLimits
  readonly #shutdown: Shutdown

  /**
   * Opens the data directory, listens, and recovers the data.
   * @throws UsageError when the directory or an address is unavailable, or close() was called during the load;
   * CorruptionError when the data are corrupt
   */
  static async start(options: ServerOptions): Promise<MillraceServer> {
    const server = new MillraceServer(options)
    try {
      await server.dataset.load(async () => {
        await server.network.listener.listen()
        await options.onListening?.(server)
        await server.network.http.start()
      })
      if (server.archiver === undefined) removeOutbox(server.dataset.store.replayStart.dir)
      server.clusterNode?.start(options.isSupervised === true, () => void server.memory.budget.enforce())
    } catch (error) {
      await server.#shutdown.startupFailed()
      throw error
    }
    server.tls.start()
    server.loopDelay.start()
    server.autonomous.start()
    server.memory.start()
    server.dataset.integrity.start(server.dataset.scrub)
    server.dataset.scrub.start()
    server.replication.start()
    server.archiver?.start()
    return server
  }

  /** For tools: recovers the data, but neither listens nor starts background work. @throws as start() */
  static async openOffline(
    options: ServerOptions,
  ): Promise<{ server: MillraceServer; executor: Executor; store: Dataset['store'] }> {
    const server = new MillraceServer(options)
    try {
      await server.dataset.load(() => Promise.resolve())
    } catch (error) {
      await server.#shutdown.startupFailed()
      throw error
    }
    return { server, executor: server.executor, store: server.dataset.store }
  }

  private constructor(options: ServerOptions) {
    const { config, log } = options
    const { values } = config
    this.clock = options.clock ?? systemClock
    this.config = config
    this.log = log
    this.startedAtMs = this.clock.nowMs()
    if (config.ignored.size > 0) log.notice(`These directives have no effect: ${[...config.ignored].join(', ')}`)
    this.table.rename(config.renames)
    const clusterSetup = values.clusterEnabled ? agentSetup(values) : undefined
    checkArchiveDir(values)
    this.tls = new TlsControl(values, log)
    this.users = new AclUsers(this.table, config)
    this.users.loadAtStart()
    this.memory = new MemoryControl(this)
    this.replyBudget = this.memory.replies
    this.memory.budget.measuresProcess = options.measuresProcess === true
    this.dataset = new Dataset(this, options, reason => this.#shutdown.storeDisabled(reason))
    this.integrity = this.dataset.integrity
    this.dataset.syncWatch.alarm = options.stallAlarm
    this.#outputLimits = new OutputLimits(values.clientOutputBufferLimit, message => {
      this.stats.outputLimitDisconnections++
      log.warning(message)
    })
    this.#corruptionLog = new CorruptionLog(this.table, log, what => this.dataset.integrity.report(what))
    this.executor = this.#newExecutor()
    const { clock, dataset, executor, registry: sessions } = this
    this.longReplies = executor.streams
    this.pubsub = executor.pubsub
    this.followers = executor.runner.followers
    this.tracking = executor.tracking
    const parts = { config, log, clock, dataset, executor, sessions, budget: this.memory.budget }
    const replication = (this.replication = new ReplicationManager(parts))
    const node = clusterSetup && new ClusterAgent({ ...parts, replication }, clusterSetup)
    const cluster = node && new ClusterFrontend({ ...parts, node })
    this.clusterNode = node
    this.cluster = cluster
    this.slotMoves = cluster && new Resharding({ ...parts, node, router: cluster.router, prefixes: cluster.prefixes })
    const archiveParts = { ...parts, replication, clusterNode: node, address: () => this.place }
    this.archiver = dataset.archiver = values.archiveDir === '' ? undefined : new Archiver(archiveParts)
    this.scripts = new ScriptHost({
      executor,
      table: this.table,
      stats: this.stats,
      log,
      clock,
      deprecatedApi: values.luaEnableDeprecatedApi,
      versionNumber: versionNumber(values.reportedRedisVersion),
      pollNow: () => this.network.listener.pollNow(),
    })
    this.autonomous = new AutonomousChanges(this)
    this.timers = this.autonomous.timers
    this.vacuum = new Vacuum(this)
    this.network = new Network(this, options.httpLink)
    followConfig(this)
    const tasks = [this.tls, this.loopDelay, this.autonomous, this.memory, this.#outputLimits]
    this.#shutdown = new Shutdown(this, tasks, options)
    this.#outputLimits.watch(this.registry, () => this.clock.nowMs())
  }

  get keyspace(): Keyspace {
    return this.dataset.keyspace
  }
  get durability(): Durability {
    return this.dataset.store
  }
  get tcpPort(): number {
    return this.network.listener.port || this.network.listener.portOf('tls')
  }
  get loading(): boolean {
    return this.executor.loading
  }
  get blockedCount(): number {
    let postponed = 0
    for (const session of this.registry) if (session.waitsFor('admission')) postponed++
    return this.executor.runner.blocked.count + postponed
  }
  get blockedKeyCount(): number {
    return this.executor.runner.blocked.keyCount
  }
  get watchedKeyCount(): number {
    return this.executor.runner.watched.size
  }

  infoFields(measureClients = true): ReadonlyMap<string, string | number> {
    const { integrity, scrub } = this.dataset
    const fields = new Map<string, string | number>(Object.entries(this.replication.stats))
    for (const part of [this.scripts, this.memory, this.#corruptionLog, integrity, scrub, this.vacuum, this.archiver]) {
      const own = part?.infoFields(measureClients)
      for (const name in own) fields.set(name, own[name])
    }
    return fields
  }

  loadingFields(): Readonly<Record<string, string | number>> {
    return this.dataset.loading?.infoFields() ?? {}
  }

  sessions(): Iterable<ClientSession> {
    return this.registry
  }

  get sessionCount(): number {
    return this.registry.size
  }

  monitor(session: ClientSession): void {
    this.executor.monitors.add(session)
  }

  session(id: number): ClientSession | undefined {
    return this.registry.get(id)
  }

  pause(untilMs: number, mode: 'write' | 'all'): void {
    this.executor.pause.begin(untilMs, mode, this.clock.nowMs())
  }

  unpause(): void {
    this.executor.pause.end()
  }

  sleepSync(seconds: number): void {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, seconds * 1000)
  }

  readonly exchange: Server['exchange'] = (host, port, timeoutMs, request, lines) =>
    this.tls.exchange(host, port, timeoutMs, request, lines)

  rebind(): Promise<void> {
    return this.network.ports.update()
  }

  /** Where clients reach it: '127.0.0.1:6379', or the path of the Unix socket. */
  get place(): string {
    return publicAddress(this.config.values, this.tcpPort)
  }

  reload(options: { checkpoint: boolean }): Promise<void> {
    return this.dataset.reload(options)
  }

  shutdown(options: { save: boolean; now: boolean; force: boolean }): void {
    this.#shutdown.request(options)
  }

  /** Sends the last replies, checkpoints unless `save` is false, and releases the data directory. */
  close(options: { save?: boolean; now?: boolean } = {}): Promise<void> {
    return this.#shutdown.close(options)
  }

  #newExecutor(): Executor {
    const { log, dataset } = this
    const parts: ExecutorParts = {
      server: this,
      clock: this.clock,
      table: this.table,
      commit: (done, clients) => this.dataset.commit(done, clients),
      stats: this.stats,
      slowlog: this.slowlog,
      latency: this.latency,
      sessions: this.registry,
      outputLimits: this.#outputLimits,
      memory: this.memory.guard,
      budget: this.memory.budget,
      clientMemory: this.memory.clients,
      replies: this.memory.replies,
      preamble: dataset.nodeLimits,
      panic: (error, doing) => this.#shutdown.panic(error, doing),
      corrupt: (error, doing, request) => this.#corruptionLog.refuse(error, doing, request),
      fenced: (database, key, error) => this.#corruptionLog.fenced(database, key, error),
      cutOff: ({ id, address }, { message }) =>
        log.warning(`Client id=${id} addr=${address} is closed, because its long reply failed: ${message}`),
    }
    return new Executor(parts, dataset.keyspace, dataset.store.sink)
  }
}
