// The supervisor of `millrace cluster host`: starts etcd and the shards, serves HTTP for them, and stops them.
// It takes no part in data commands.

import { setTimeout as sleep } from 'node:timers/promises'
import type { TlsOptions } from 'node:tls'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from '../../../base/errors.js'
import type { Log, LogDestination } from '../../../base/log.js'
import { printable } from '../../../base/printable.js'
import { memoryLimit } from '../../../base/process-limits.js'
import { MILLRACE_VERSION } from '../../../base/version.js'
import type { Topology } from '../../../cluster/topology.js'
import { MIB } from '../../../config/option.js'
import { HostBackend } from '../../../http/host/host-backend.js'
import { ShardLink } from '../../../http/host/shard-link.js'
import { HttpService } from '../../../http/http-service.js'
import { publicAddress } from '../../../server/endpoints.js'
import { TlsControl } from '../../../server/tls-control.js'
import type { ToNode } from '../../supervisor-channel.js'
import { systemdNotifier } from '../../systemd.js'
import { NODE_READY } from '../local-process.js'
import { stopCluster, supervisedNode } from '../supervisor.js'
import type { SupervisedProcess, Supervision } from '../supervisor.js'
import { presentShards, shardName } from './directory.js'
import { lacksSpace } from './etcd-space.js'
import { HostAdmin } from './host-admin.js'
import { HostLayout } from './layout.js'
import { etcdHomeOf, OwnEtcd } from './own-etcd.js'
import type { HostSettings } from './settings.js'

const BACKOFF = { firstMs: 250, maxMs: 30_000 }
const RETRY_MS = 1000
const PROGRESS_PAUSE_US = 10_000_000

export class Host {
  readonly #settings: HostSettings
  readonly #log: Log
  readonly #notify: (message: string) => void
  readonly #admin: HostAdmin
  readonly #layout: HostLayout
  readonly #etcd: OwnEtcd | undefined
  readonly #shards: SupervisedProcess[]
  readonly #backend: HostBackend
  readonly #tls: TlsControl
  readonly #http: HttpService
  readonly #stopping = new AbortController()
  #progressUs = -Infinity

  /**
   * Call with the host's directory locked.
   * @param logDestination where `log` writes. The shards' output goes there too.
   * @param etcdProgram undefined if the configuration names an external etcd
   * @throws UsageError
   */
  constructor(settings: HostSettings, log: Log, logDestination: LogDestination, etcdProgram: string | undefined) {
    const { values } = settings
    this.#settings = settings
    this.#log = log
    this.#notify = systemdNotifier(values, log)
    this.#admin = new HostAdmin(settings, {
      out: text => log.notice(text.trimEnd()),
      err: text => this.#progress(text),
    })
    this.#layout = new HostLayout(settings, this.#admin, log)
    const supervision: Supervision = { backoff: BACKOFF, report: message => log.warning(message) }
    this.#etcd = etcdProgram === undefined ? undefined : new OwnEtcd(etcdProgram, values.dir, log, supervision)
    const links = Array.from({ length: settings.shards }, (_, i) => new ShardLink(i, one => this.#shards[i].send(one)))
    this.#shards = links.map(link => this.#newShard(link, logDestination, supervision))
    this.#backend = new HostBackend(links, systemClock)
    this.#tls = new TlsControl({ ...values, tlsPort: 0 }, log)
    const tlsOptions = (): TlsOptions | undefined => this.#tls.httpOptions
    this.#http = new HttpService({ values, log, openBackend: () => this.#backend, tlsOptions })
  }

  /**
   * Resolves with the ready line. Rejects after a mistake in the configuration. After other failures a new host rejects
   * too, but a host with data keeps retrying while its working shards serve.
   */
  async start(): Promise<string> {
    const { values, shards, firstPorts } = this.#settings
    const { isNew } = this.#layout
    this.#describe()
    await this.#http.start()
    this.#tls.start()
    await this.#startEtcd()
    const read = (): Promise<Topology> => this.#admin.store.refresh()
    const topology = await (isNew && this.#etcd === undefined ? read() : this.#repeat(read))
    this.#layout.checkStart(topology)
    if (this.#etcd !== undefined) this.#layout.acceptCopy(topology)
    this.#notify('STATUS=Loading the data')
    const givesUp = (): boolean => isNew || this.#shards.every(shard => shard.refusesToStart)
    await Promise.all(
      this.#shards.map(async (shard, index) => {
        await shard.supervise(givesUp)
        await this.#admin.checkLogin(this.#admin.addresses[index], isNew)
      }),
    )
    await this.#repeat(() => this.#layout.form())
    await this.#backend.started()
    this.#stopping.signal.throwIfAborted()
    const ports =
      shards === 1 ? '1 shard' : `${shards} shards on ports ${firstPorts[0]} to ${firstPorts[0] + shards - 1}`
    const place = publicAddress(values, firstPorts[0])
    this.#log.notice(`Ready to accept connections on ${place}`)
    this.#notify('STATUS=Ready to accept connections\nREADY=1')
    return `millrace ${MILLRACE_VERSION} ready on ${place}: ${ports}, appendfsync ${values.appendfsync}\n`
  }

  /** Call after start(). Resolves when new shards have their slots. */
  async grow(): Promise<void> {
    await this.#repeat(() => this.#layout.grow())
    this.#admin.close()
    this.#notify('STATUS=Ready to accept connections')
    for (const [index, shard] of this.#shards.entries()) {
      const settings = this.#settings.dataLimitsOf(index, this.#layout.record)
      shard.send({ kind: 'configure', settings } satisfies ToNode)
    }
  }

  /** Resolves with whether every shard that was up has stopped cleanly. A later call may escalate the signal. */
  async stop(signal: NodeJS.Signals): Promise<boolean> {
    this.#stopping.abort()
    this.#notify('STOPPING=1')
    this.#admin.close()
    this.#tls.stop()
    this.#http.stop()
    const failed = await stopCluster(this.#shards, this.#etcd, signal)
    for (const { name, ending } of failed) this.#log.warning(`${name} did not stop in order: it exited with ${ending}`)
    await this.#http.close()
    return failed.length === 0
  }

  #newShard(link: ShardLink, logDestination: LogDestination, supervision: Supervision): SupervisedProcess {
    const settings = this.#settings
    const { index } = link
    const name = shardName(index)
    const setup = {
      place: ['--dir', settings.dirOf(index)],
      commandLine: () => settings.commandLineOf(index, this.#layout.record),
      onHttpMessage: link.receive.bind(link),
    }
    // A shard's ready line is dropped, since a reader of the log could mistake it for the host's.
    const onLine = (line: string): void => {
      if (!NODE_READY.test(line)) logDestination.write(`${name}: ${line}\n`)
    }
    // An empty node in the shard's place would make the shard's data obsolete.
    const isPresent = (): boolean => presentShards(settings.values.dir).includes(index)
    const wasPresent = isPresent()
    const obstacle = (): string | undefined =>
      (wasPresent || shard.wasReady) && !isPresent() ? `the data of ${settings.dirOf(index)} is missing` : undefined
    const shard = supervisedNode(name, setup, { ...supervision, obstacle, onLine, onExit: () => link.closed() })
    return shard
  }

  #describe(): void {
    const { shards, shardBudgetBytes, store } = this.#settings
    const budgetMib = Math.floor(shardBudgetBytes / MIB)
    this.#log.notice(`Shards: ${shards}, each with a memory-budget of ${budgetMib} MiB. etcd: ${store.urls}`)
    if (shards * shardBudgetBytes <= memoryLimit()) return
    this.#log.warning(
      `The shards' budgets add up to more than the ${Math.floor(memoryLimit() / MIB)} MiB of memory here`,
    )
  }

  async #startEtcd(): Promise<void> {
    await this.#etcd?.supervise().catch(({ message }: Error) => {
      const home = etcdHomeOf(this.#settings.values.dir)
      if (lacksSpace(message)) throw new UsageError(`${message}\nFree some disk space for ${home}.`)
      throw new UsageError(`${message}\nIf etcd's data is corrupt, delete ${home}. The shards know all that it holds.`)
    })
  }

  /** Retries `step` until it succeeds or the host stops. Logs each new reason for a failure. */
  async #repeat<T>(step: () => Promise<T>): Promise<T> {
    const { signal } = this.#stopping
    for (let logged: string | undefined; ; await sleep(RETRY_MS, undefined, { signal })) {
      try {
        signal.throwIfAborted()
        return await step()
      } catch (error) {
        if (signal.aborted) throw error
        const { message } = error as Error
        if (message !== logged) this.#log.warning(`Waiting: ${message}`)
        this.#notify(`STATUS=${printable(message)}`)
        logged = message
      }
    }
  }

  #progress(text: string): void {
    const line = text.trimEnd()
    const nowUs = systemClock.monotonicUs()
    this.#notify(`STATUS=${printable(line)}`)
    if (nowUs - this.#progressUs < PROGRESS_PAUSE_US) return
    this.#progressUs = nowUs
    this.#log.notice(line)
  }
}
