// How command-line tools name a server and connect to it: a redis:// or rediss:// URL, or separate flags.

import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { Cluster, Redis } from 'ioredis'
import { UsageError } from '../../base/errors.js'
import { orExplain } from '../../base/failures.js'
import { printable } from '../../base/printable.js'
import type { Flags } from './tool-arguments.js'

export interface ServerTarget {
  /** For messages; holds no password. */
  readonly label: string
  readonly host: string
  readonly port: number
  /** A Unix socket, in place of host and port. */
  readonly path: string | undefined
  readonly username: string | undefined
  readonly password: string | undefined
  readonly db: number | undefined
  readonly tls: ConnectionOptions | undefined
}

const CONNECT_TIMEOUT_MS = 10_000
/** The password stands apart, because messages lose whatever looks like the credentials of a URL. */
const URL_FORM =
  'a server URL is redis[s]://host[:port][/db], with any [user]:password@ before the host, ' +
  'and special characters %-encoded'

export const TLS_OPTIONS = {
  '--cacert <file>': "CA that signed the server's certificate",
  '--cert <file>': 'client certificate',
  '--cert-key <file>': 'private key of the client certificate',
  '--sni <name>': "name to expect in the server's certificate",
  '--insecure': "do not verify the server's certificate",
}

export const CONNECTION_OPTIONS = {
  '-u, --url <url>': 'redis[s]://[[user]:password@]host[:port][/db]',
  '--host <name>': 'server host (default: 127.0.0.1)',
  '-p, --port <n>': 'server port (default: 6379)',
  '--socket <path>': 'Unix socket, in place of host and port',
  '--user <name>': 'user to authenticate as',
  '--pass <password>': 'password',
  '--db <n>': 'database',
  '--tls': 'use TLS, as rediss:// does',
  ...TLS_OPTIONS,
}

/** A flag overrides the same part of the URL. */
type ConnectionFlags = Flags<typeof CONNECTION_OPTIONS>

export function isServerUrl(word: string): boolean {
  return /^rediss?:\/\//i.test(word)
}

/** Takes a URL out of the positional arguments, unless `--url` gave one. */
export function splitUrl(words: readonly string[], url: string | undefined): { url?: string; rest: string[] } {
  const at = url === undefined ? words.findIndex(isServerUrl) : -1
  return { url: url ?? words[at], rest: words.filter((_, i) => i !== at) }
}

/** @throws UsageError */
export function serverTarget(flags: ConnectionFlags): ServerTarget {
  if (flags.host !== undefined && isServerUrl(flags.host)) {
    return serverTarget({ ...flags, url: flags.host, host: undefined })
  }
  const url = flags.url === undefined ? {} : parseUrl(flags.url)
  const host = flags.host ?? url.host ?? '127.0.0.1'
  const port = wholeNumber('--port', flags.port ?? url.port ?? '6379', 65_535)
  const db = flags.db ?? url.db
  const encrypted = flags.tls === true || url.tls === true
  if (!encrypted && (flags.cacert ?? flags.cert ?? flags.certKey ?? flags.sni) !== undefined) {
    throw new UsageError('certificate options need a rediss:// URL or --tls')
  }
  return {
    label: flags.socket ?? `${isIP(host) === 6 ? `[${host}]` : host}:${port}`,
    host,
    port,
    path: flags.socket,
    username: flags.user ?? url.user,
    password: flags.pass ?? url.pass,
    db: db === undefined ? undefined : wholeNumber('--db', db, 2 ** 31 - 1),
    tls: encrypted ? tlsOptions(flags, host) : undefined,
  }
}

/**
 * An authenticated client that never reconnects.
 * @param context opens the error message
 * @throws UsageError with the cause: NOAUTH, WRONGPASS, a certificate error, a refused connection
 */
export async function connectTool(
  { label, ...target }: ServerTarget,
  context = `cannot connect to the server at ${label}`,
): Promise<Redis & Disposable> {
  const client = new Redis({
    ...target,
    lazyConnect: true,
    retryStrategy: null,
    maxRetriesPerRequest: 0,
    disableClientInfo: true,
    // The server would count the request for them as an error.
    maintNotifications: 'disabled',
  })
  // ioredis reports the cause as an event, and after a failed SELECT would go on in database 0.
  const { promise: failure, reject } = Promise.withResolvers<never>()
  client.on('error', reject)
  // A server that is loading its data has answered, and is waited for.
  using _ = setTimeout(() => client.stream?.bytesRead > 0 || reject(new Error('timed out')), CONNECT_TIMEOUT_MS)
  try {
    await Promise.race([failure, client.connect()])
    return Object.assign(client, { [Symbol.dispose]: () => client.disconnect() })
  } catch (error) {
    client.disconnect()
    throw new UsageError(`${context}: ${printable(causeOf(error, target.tls))}`)
  }
}

/**
 * As connectTool, but for a node of a cluster the client reaches all its shards. Where the addresses that the cluster
 * announces are of no use, as behind a forwarded port, it stays with that node.
 */
export async function connectToolToAll(
  target: ServerTarget,
  context?: string,
): Promise<(Redis | Cluster) & Disposable> {
  const node = await connectTool(target, context)
  const { host, port, path, username, password, tls } = target
  if (path !== undefined || !(await node.info('cluster').catch(() => '')).includes('cluster_enabled:1')) return node
  const cluster = new Cluster([{ host, port }], {
    lazyConnect: true,
    clusterRetryStrategy: () => null,
    retryDelayOnFailover: 0,
    // With the default of a second, a busy node would pass for one whose cluster cannot be reached.
    slotsRefreshTimeout: CONNECT_TIMEOUT_MS,
    redisOptions: { username, password, tls, disableClientInfo: true },
  })
  cluster.on('error', () => undefined)
  const isReady = await new Promise<boolean>(resolve => {
    cluster.once('close', () => resolve(false))
    cluster.connect().then(
      () => resolve(true),
      () => resolve(false),
    )
  })
  const [used, unused] = isReady ? [cluster, node] : [node, cluster]
  unused.disconnect()
  return Object.assign(used, { [Symbol.dispose]: () => used.disconnect() })
}

function causeOf(error: unknown, tls: ConnectionOptions | undefined): string {
  const { message, code, reason } = error as NodeJS.ErrnoException & { reason?: string }
  if (message.startsWith('NOAUTH')) return 'NOAUTH Authentication required.'
  if (!/^Connection is closed|ECONNRESET|EPIPE/.test(message)) return reason ?? (message || String(code))
  const hint = tls === undefined ? 'TLS (rediss://)' : 'a client certificate that it trusts (--cert)'
  return `the server hung up; it may require ${hint}`
}

/** The error never repeats the URL, which may hold a password. */
function parseUrl(text: string): ConnectionFlags {
  try {
    const url = new URL(text)
    const valid = isServerUrl(text) && /^(\/\d*)?$/.test(url.pathname) && url.search + url.hash === ''
    if (!valid) throw new UsageError(URL_FORM)
    // As in redis-cli, a single word before the @ is the password.
    const [user, pass] = /^\w+:\/\/[^:]*@[^@]*$/.test(text) ? ['', url.username] : [url.username, url.password]
    return {
      host: url.hostname.replace(/^\[|\]$/g, '') || undefined,
      port: url.port || undefined,
      user: decodeURIComponent(user) || undefined,
      pass: decodeURIComponent(pass) || undefined,
      db: url.pathname.slice(1) || undefined,
      tls: url.protocol === 'rediss:',
    }
  } catch {
    throw new UsageError(URL_FORM)
  }
}

function tlsOptions(flags: ConnectionFlags, host: string): ConnectionOptions {
  return {
    ca: readOption('--cacert', flags.cacert),
    cert: readOption('--cert', flags.cert),
    key: readOption('--cert-key', flags.certKey ?? flags.cert),
    servername: flags.sni ?? (isIP(host) === 0 ? host : undefined),
    ...(flags.insecure === true && { rejectUnauthorized: false }),
  }
}

function readOption(flag: string, path: string | undefined): Buffer | undefined {
  return path === undefined
    ? undefined
    : orExplain(
        () => readFileSync(path),
        why => `${flag}: ${why}`,
      )
}

/** @throws UsageError */
export function wholeNumber(flag: string, text: string, max: number): number {
  if (/^\d+$/.test(text) && Number(text) <= max) return Number(text)
  throw new UsageError(`${flag} is a whole number up to ${max}, not '${text}'`)
}
