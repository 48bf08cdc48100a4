// The child processes of a cluster on this machine: how etcd and nodes are started, watched and stopped.

import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess, Serializable, StdioOptions } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Mutable } from 'millrace-shared/mutable'
import { UsageError } from '../../base/errors.js'

export const LOOPBACK = '127.0.0.1'
export const NODE_READY = /^millrace \S+ ready on /m
export const ETCD_READY = /ready to serve client requests/

const LOG_LINES_IN_ERROR = 5
/**
 * etcd refuses to start if a variable and a flag give the same setting. The other variables hold this process' own
 * settings and passwords, or would let a child tell systemd that the service is ready.
 */
const NOT_INHERITED = /^(ETCD_|MILLRACE_DEFAULT_|MILLRACE_(ETCD_)?PASS$|NOTIFY_SOCKET$)/
/** etcd would send even its connections to itself through a proxy. */
const PROXY_VARIABLE = /^(https?|all)_proxy$/i
const VERSION_TIMEOUT_MS = 30_000

export interface ProcessOptions {
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
  /** Keeps the terminal's signals from the child. Ignored without setpriv, as the child could outlive this process. */
  readonly detached?: boolean
  /** Gets each line of the child's output. */
  readonly onLine?: (line: string) => void
  /** Opens a channel for messages. `first` is sent at each start. */
  readonly channel?: { first(): Serializable; receive(message: never): void }
}

export function findOnPath(name: string): string | undefined {
  const dirs = (process.env.PATH ?? '').split(delimiter).filter(dir => dir !== '')
  return dirs.map(dir => join(dir, name)).find(path => existsSync(path))
}

/** @throws UsageError */
export function requireProgram(name: string, debianPackage: string): string {
  const path = findOnPath(name)
  if (path !== undefined) return path
  throw new UsageError(`${name} is not on the PATH. On Debian or Ubuntu: apt-get install ${debianPackage}`)
}

/** An etcd that does not tell its version gets its chance to start. @throws UsageError */
export function requireEtcd(): string {
  const program = requireProgram('etcd', 'etcd-server')
  const { stdout } = spawnSync(program, ['--version'], { env: childEnvironment(), timeout: VERSION_TIMEOUT_MS })
  const [, version, major, minor] = /etcd Version: ((\d+)\.(\d+)\S*)/i.exec(String(stdout)) ?? []
  const isOld = Number(major) < 3 || (Number(major) === 3 && Number(minor) < 4)
  if (!isOld) return program
  throw new UsageError(`${program} has version ${version}, which is too old. Put etcd 3.4 or later on the PATH`)
}

function childEnvironment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !NOT_INHERITED.test(name) && !PROXY_VARIABLE.test(name),
  )
  return { ...Object.fromEntries(inherited), ETCD_UNSUPPORTED_ARCH: process.arch }
}

/** Resolves with the error of listening on the port, or with undefined if the port is free. */
export function listenFault(host: string, port: number): Promise<Error | undefined> {
  return new Promise(done => {
    const probe = createServer().on('error', done)
    probe.listen({ host, port, ipv6Only: true }, () => probe.close(done))
  })
}

/** The arguments for an etcd with one member. */
export function etcdArguments(dir: string, clientUrl: string, peerUrl: string): string[] {
  return Object.entries({
    name: 'member0',
    'data-dir': dir,
    'listen-client-urls': clientUrl,
    'advertise-client-urls': clientUrl,
    'listen-peer-urls': peerUrl,
    'initial-advertise-peer-urls': peerUrl,
    'initial-cluster': `member0=${peerUrl}`,
    'auto-compaction-retention': '1h',
  }).map(([name, value]) => `--${name}=${value}`)
}

export class LocalProcess {
  /** The exit status or signal with which the process last ended. */
  ending: number | NodeJS.Signals | undefined
  /** Resolves once the process is not running. */
  readonly closed: Promise<void> = Promise.resolve()
  #child: ChildProcess | undefined

  constructor(
    readonly name: string,
    readonly command: readonly string[],
    readonly ready: RegExp,
    readonly processOptions: ProcessOptions = {},
  ) {}

  /** Undefined while it is not running. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** Resolves when it is ready. @throws UsageError with its last output if it exits first */
  async start(this: Mutable<LocalProcess>): Promise<void> {
    if (this.#child !== undefined) return
    // setpriv makes the kernel end the child even if this process gets SIGKILL.
    const setpriv = findOnPath('setpriv')
    const [program, ...args] = setpriv === undefined ? this.command : [setpriv, '--pdeathsig', 'KILL', ...this.command]
    const { cwd, onLine, channel } = this.processOptions
    const detached = this.processOptions.detached === true && setpriv !== undefined
    const env = { ...childEnvironment(), ...this.processOptions.env }
    const stdio: StdioOptions = channel === undefined ? ['ignore', 'pipe', 'pipe'] : ['ignore', 'pipe', 'pipe', 'ipc']
    this.ending = undefined
    const child = spawn(program, args, { stdio, env, cwd, detached, serialization: 'advanced' })
    this.#child = child
    this.closed = new Promise(resolve => child.once('close', () => resolve()))
    await new Promise<void>((resolve, reject) => {
      let startup: string | undefined = ''
      const append = (text: string): void => {
        if (startup === undefined || !this.ready.test((startup += text))) return
        startup = undefined
        resolve()
      }
      child.on('error', error => append(error.message))
      child.once('close', (code, signal) => {
        this.#child = undefined
        this.ending = code ?? signal!
        const lines = startup?.trim().split('\n').slice(-LOG_LINES_IN_ERROR)
        if (lines !== undefined) reject(new UsageError(`${this.name} did not start:\n${lines.join('\n')}`))
      })
      for (const stream of [child.stdout!, child.stderr!]) {
        stream.setEncoding('utf8').on('data', append)
        if (onLine !== undefined) createInterface(stream).on('line', onLine)
      }
      if (channel === undefined) return
      child.on('message', message => channel.receive(message as never))
      this.send(channel.first())
    })
  }

  /** The message is lost if the process is not running, or is ending. */
  send(message: Serializable): void {
    if (this.#child?.connected === true) this.#child.send(message, () => undefined)
  }

  /** Resolves when it has exited. */
  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#child?.kill(signal)
    // A stopped process would not act on the signal.
    this.#child?.kill('SIGCONT')
    return this.closed
  }
}
