// What the configuration of `millrace cluster host` means for the supervisor and for each shard.

import { join, parse, resolve } from 'node:path'
import { UsageError } from '../../../base/errors.js'
import type { NodeRecord } from '../../../cluster/records.js'
import { announcementOf, storeOptions } from '../../../cluster/settings.js'
import { ClusterStore } from '../../../cluster/store.js'
import type { StoreOptions } from '../../../cluster/store.js'
import type { CommandLine } from '../../../config/command-line.js'
import type { Directive } from '../../../config/config-file.js'
import { MEMORY_BUDGET_MIN } from '../../../config/config-options.js'
import { Config } from '../../../config/config.js'
import type { ConfigValues } from '../../../config/config.js'
import { MIB, PORT_MAX } from '../../../config/option.js'
import { beforeSecrets } from '../../../config/redaction.js'
import { replicationTlsOptions, serverTlsOptions, tlsPath } from '../../../config/tls-options.js'
import { utf8Bytes } from '../../../http/names.js'
import { formatAddress, isLoopback, parseBindAddress } from '../../../net/bind-address.js'
import { defaultReserve } from '../../../storage/disk/space-policy.js'
import { volumeOf } from '../../../storage/disk/volume.js'
import type { Settings } from '../../supervisor-channel.js'
import { readHostRecord, shardName, SHARDS_MAX } from './directory.js'
import type { HostRecord } from './directory.js'
import { etcdSocketOf } from './own-etcd.js'

/** Options that are written like directives, but that only the supervisor knows. */
const OWN_NAMES: readonly string[] = ['shards', 'replace-missing']
/** The directives to whose port each shard adds its own number. */
const PORTS = ['port', 'tls-port', 'cluster-announce-port', 'cluster-announce-tls-port', 'replica-announce-port']
/** The directives for which each shard has its own file, beside the configured path. */
const OWN_FILES = ['logfile', 'pidfile', 'unixsocket']
/** All shards read the same file, so a relative path must not start from a shard's own directory. */
const TLS_FILES = ['cert', 'key', 'client-cert', 'client-key', 'ca-cert', 'dh-params']
  .map(name => `tls-${name}-file`)
  .concat('tls-ca-cert-dir', 'cluster-etcd-ca-cert-file', 'cluster-etcd-cert-file', 'cluster-etcd-key-file')
/** Matches paths such as /dev/null, /dev/stdout and /proc/1/fd/1, beside which no file can be created. */
const DEVICE = /^\/(dev|proc)\/(?!shm\/)/
const LOCAL_HOSTS: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' }

type Overrides = Record<string, string | number>

export class HostSettings {
  /** The operator's configuration, for the host as a whole. */
  readonly config: Config
  readonly values: ConfigValues
  readonly shards: number
  readonly replacesMissing: boolean
  readonly hasOwnEtcd: boolean
  /** An address of this machine on which every shard listens. */
  readonly localHost: string
  /** The values of the first shard. The logins and the etcd settings are the same for all shards. */
  readonly shardValues: ConfigValues
  readonly store: StoreOptions
  readonly #directives: readonly Directive[]

  /** Changes nothing on disk. @throws UsageError */
  constructor({ file, directives }: CommandLine) {
    // The other subcommands know the directive as --etcd.
    const all = directives.map(one => (one.name === 'etcd' ? { ...one, name: 'cluster-etcd' } : one))
    this.#directives = all.filter(({ name }) => !OWN_NAMES.includes(name))
    this.config = Config.fromParsed({ file, directives: this.#directives })
    const values = (this.values = this.config.values)
    if (!this.#isGiven('dir')) throw new UsageError('--dir is required. See: millrace cluster host --help')
    this.shards = Number(
      ownValue(all, 'shards', isShardCount, `1 to ${SHARDS_MAX}`) ?? readHostRecord(values.dir).shards,
    )
    if (this.shards === 0) throw new UsageError('a new host needs --shards. See: millrace cluster host --help')
    this.replacesMissing = ownValue(all, 'replace-missing', text => /^(yes|no)$/.test(text), 'yes or no') === 'yes'
    this.hasOwnEtcd = values.clusterEtcd === ''
    this.localHost = localHostOf(values.bind)
    this.#checkPorts()
    this.#checkShares()
    this.shardValues = Config.fromParsed(this.#commandLine(this.#overrides(0))).values
    this.store = storeOptions(this.shardValues)
    // These calls report a bad URL, name or certificate before anything is started.
    new ClusterStore(this.store).close()
    if (values.tlsPort !== 0) serverTlsOptions(this.shardValues)
    replicationTlsOptions(this.shardValues, this.localHost)
  }

  get shardBudgetBytes(): number {
    return Math.max(Math.floor(this.values.memoryBudget / this.shards), MEMORY_BUDGET_MIN)
  }

  /** The first of each range of ports on which shards listen. */
  get firstPorts(): number[] {
    return [this.values.port, this.values.tlsPort].filter(port => port !== 0)
  }

  dirOf(index: number): string {
    return join(this.values.dir, shardName(index))
  }

  /** Where the supervisor connects to a shard. */
  addressOf(index: number): string {
    const { tlsReplication, tlsPort, port } = this.shardValues
    return formatAddress(this.localHost, (tlsReplication ? tlsPort : port) + index)
  }

  /** Whether shard `index` could announce the address of `node`. The announced address depends on its ACL users. */
  mayAnnounce(index: number, node: NodeRecord): boolean {
    const shifted = (first: number): number => (first === 0 ? 0 : first + index)
    return [true, false].some(nopass => {
      const { host, port, tlsPort } = announcementOf(this.shardValues, this.shardValues.port, nopass)
      return node.host === host && node.port === shifted(port) && node.tlsPort === shifted(tlsPort)
    })
  }

  /** Call once the host's directory exists. */
  commandLineOf(index: number, record: HostRecord): CommandLine {
    const limits = Object.fromEntries(this.dataLimitsOf(index, record))
    return this.#commandLine({ ...this.#overrides(index), ...limits, ...this.#reserve() })
  }

  /**
   * A shard's share of the limits beyond which it refuses or evicts data. After shards were added, an older shard keeps
   * its larger share until a rebalance has moved its surplus data away.
   */
  dataLimitsOf(index: number, { balanced }: HostRecord): Settings {
    const parts = index < balanced ? Math.min(balanced, this.shards) : this.shards
    const limits = Object.entries({ 'max-disk-bytes': this.values.maxDiskBytes, maxmemory: this.values.maxmemory })
    return limits.flatMap(([name, bytes]) => (bytes === 0 ? [] : [[name, String(share(bytes, parts))] as const]))
  }

  /** Names no configuration file, so that CONFIG REWRITE cannot write one shard's values into the shared file. */
  #commandLine(overrides: Overrides): CommandLine {
    const own = Object.entries(overrides).map(([name, value]) => ({
      name,
      words: [String(value)],
      where: 'cluster host',
    }))
    return { file: undefined, directives: [...this.#directives, ...own] }
  }

  #overrides(index: number): Overrides {
    const { values, config, shards } = this
    const pathOf = (name: string): string => Buffer.from(config.get(name)!, 'latin1').toString()
    const paths: Record<string, string> = { dir: this.dirOf(index) }
    for (const name of OWN_FILES.filter(pathOf)) paths[name] = withSuffix(pathOf(name), shardName(index))
    // A shard cannot open the supervisor's output or terminal, so the supervisor relays the shard's log lines.
    if (DEVICE.test(paths.logfile ?? '')) paths.logfile = ''
    for (const name of TLS_FILES.filter(pathOf)) paths[name] = tlsPath(values, pathOf(name))
    if (values.aclfile !== '') paths.aclfile = resolve(values.dir, values.aclfile)
    if (values.archiveDir !== '') paths['archive-dir'] = join(values.archiveDir, shardName(index))
    if (this.hasOwnEtcd) paths['cluster-etcd'] = `unix:${etcdSocketOf(values.dir)}`
    const own: Overrides = { 'cluster-enabled': 'yes', daemonize: 'no', supervised: 'no', ...this.#linkDefaults() }
    for (const [name, path] of Object.entries(paths)) own[name] = utf8Bytes(path)
    for (const name of PORTS) if (config.get(name) !== '0') own[name] = Number(config.get(name)) + index
    own['memory-budget'] = this.shardBudgetBytes
    if (values.pageCacheBytes > 0) own['page-cache-bytes'] = share(values.pageCacheBytes, shards, MIB)
    if (values.checkpointDirtyBytes > 0) own['checkpoint-dirty-bytes'] = share(values.checkpointDirtyBytes, shards, MIB)
    // A negative value is a percentage of maxmemory, which is divided already.
    if (values.maxmemoryClients > 0) own['maxmemory-clients'] = share(values.maxmemoryClients, shards)
    return own
  }

  /** Defaults that let the shards reach each other, for the settings that the operator has left out. */
  #linkDefaults(): Overrides {
    const { requirepass, masterauth, masteruser, port, tlsPort, tlsCluster } = this.values
    const { clusterAnnounceLinkIp, clusterAnnouncePort, clusterAnnounceTlsPort } = this.values
    const own: Overrides = {}
    if (masterauth === '' && masteruser === '') own.masterauth = requirepass
    if (tlsPort !== 0 && (port === 0 || tlsCluster) && !this.#isGiven('tls-replication')) own['tls-replication'] = 'yes'
    // Links use the local address, since an announced address may be unreachable from this machine. The exception is an
    // announced port, which exists only at the announced address.
    const isLocal = this.hasOwnEtcd && clusterAnnouncePort + clusterAnnounceTlsPort === 0
    if (isLocal && clusterAnnounceLinkIp === '') own['cluster-announce-link-ip'] = this.localHost
    return own
  }

  /** Without a quota, each shard would size its reserve as if it had the file system to itself. */
  #reserve(): Overrides {
    const { dir, diskReserveBytes, maxDiskBytes } = this.values
    if (diskReserveBytes !== 0 || maxDiskBytes !== 0) return {}
    const { totalBytes } = volumeOf(dir)
    const bytes = defaultReserve(totalBytes / this.shards)
    return bytes < defaultReserve(totalBytes) ? { 'disk-reserve-bytes': bytes } : {}
  }

  #isGiven(name: string): boolean {
    return this.#directives.some(directive => directive.name === name)
  }

  #checkPorts(): void {
    const { shards, config } = this
    if (this.firstPorts.length === 0)
      throw new UsageError('port 0 needs tls-port, because the shards take consecutive ports')
    const ranges = [...PORTS, 'http-port'].flatMap(name => {
      const from = Number(config.get(name))
      return from === 0 ? [] : [{ name, from, to: name === 'http-port' ? from : from + shards - 1 }]
    })
    const listening = ranges.filter(({ name }) => !name.includes('announce'))
    for (const { name, from, to } of ranges) {
      if (to > PORT_MAX)
        throw new UsageError(`${shards} shards from ${name} ${from} would need ports beyond ${PORT_MAX}`)
    }
    for (const { name, from, to } of listening) {
      const other = listening.find(one => one.name !== name && from <= one.from && one.from <= to)
      if (other === undefined) continue
      throw new UsageError(
        `${name} ${from} takes the ports ${from} to ${to}, and ${other.name} ${other.from} is among them`,
      )
    }
  }

  #checkShares(): void {
    const { values, shards } = this
    const leastBytes = shards * MEMORY_BUDGET_MIN
    if (this.#isGiven('memory-budget') && values.memoryBudget < leastBytes) {
      throw new UsageError(
        `memory-budget is for all shards together, and ${shards} need at least ${leastBytes / MIB}mb`,
      )
    }
    if (this.hasOwnEtcd && values.clusterMinInSync > 1) {
      throw new UsageError('a shard of a host has one copy, so cluster-min-in-sync above 1 would refuse every write')
    }
  }
}

function isShardCount(text: string): boolean {
  return /^[1-9]\d*$/.test(text) && Number(text) <= SHARDS_MAX
}

/** @throws UsageError */
function ownValue(
  directives: readonly Directive[],
  name: string,
  isValid: (text: string) => boolean,
  expected: string,
): string | undefined {
  const directive = directives.findLast(one => one.name === name)
  const text = directive?.words.join(' ')
  if (text === undefined || isValid(text)) return text
  throw new UsageError(
    `${directive!.where}: ${name} takes ${expected}, not '${beforeSecrets(directive!.words).join(' ')}'`,
  )
}

function share(bytes: number, parts: number, leastBytes = 1): number {
  return Math.max(Math.floor(bytes / parts), leastBytes)
}

/** The extension stays last, so that a rule of logrotate covers all shards. A device such as /dev/null is shared. */
function withSuffix(path: string, suffix: string): string {
  const absolute = resolve(path)
  const { dir, name, ext } = parse(absolute)
  return DEVICE.test(absolute) ? absolute : join(dir, `${name}-${suffix}${ext}`)
}

/** Prefers loopback, and an address that must exist. */
function localHostOf(bind: readonly string[]): string {
  const addresses = bind.map(parseBindAddress)
  const required = addresses.filter(({ optional }) => !optional)
  const hosts = (required.length > 0 ? required : addresses).map(({ host }) => LOCAL_HOSTS[host] ?? host)
  return hosts.find(isLoopback) ?? hosts[0] ?? '127.0.0.1'
}
