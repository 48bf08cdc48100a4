// The child processes of a cluster on this machine: how etcd and nodes are started, watched and stopped.

import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { UsageError } from '../../base/errors.js'

export const LOOPBACK = '127.0.0.1'
export const NODE_READY = /^millrace \S+ ready on /m
export const ETCD_READY = /ready to serve client requests/

const LOG_CHARS_MAX = 200_000
const LOG_LINES_IN_ERROR = 5

export function findOnPath(name: string): string | undefined {
  const dirs = (process.env.PATH ?? '').split(delimiter).filter(dir => dir !== '')
  return dirs.map(dir => join(dir, name)).find(path => existsSync(path))
}

/** For the member at `index` of `peerPorts`. */
export function etcdArguments(dir: string, clientUrl: string, peerPorts: readonly number[], index: number): string[] {
  const peerUrls = peerPorts.map(port => `http://${LOOPBACK}:${port}`)
  return Object.entries({
    name: `member${index}`,
    'data-dir': dir,
    'listen-client-urls': clientUrl,
    'advertise-client-urls': clientUrl,
    'listen-peer-urls': peerUrls[index],
    'initial-advertise-peer-urls': peerUrls[index],
    'initial-cluster': peerUrls.map((url, i) => `member${i}=${url}`).join(','),
    'auto-compaction-retention': '1h',
  }).map(([name, value]) => `--${name}=${value}`)
}

export class LocalProcess {
  /** The end of its output, across restarts. */
  log = ''
  /** Called when it ends after it was ready, other than by kill(). */
  onCrash: (status: string) => void = () => undefined
  #child: ChildProcess | undefined
  #closed: Promise<void> = Promise.resolve()
  #expectsExit = false

  constructor(
    readonly name: string,
    readonly command: readonly string[],
    readonly ready: RegExp,
  ) {}

  /** Undefined while it is not running. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** Resolves when it is ready. @throws UsageError with its last output if it exits first */
  async start(): Promise<void> {
    if (this.#child !== undefined) return
    // setpriv makes the kernel end the child even if this process gets SIGKILL.
    const setpriv = findOnPath('setpriv')
    const [program, ...args] = setpriv === undefined ? this.command : [setpriv, '--pdeathsig', 'KILL', ...this.command]
    // etcd refuses to start if a variable and a flag give the same setting.
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD_')))
    env.ETCD_UNSUPPORTED_ARCH = process.arch
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env })
    this.#child = child
    this.#expectsExit = false
    this.#closed = new Promise(resolve => child.once('close', () => resolve()))
    await new Promise<void>((resolve, reject) => {
      let startup: string | undefined = ''
      const append = (text: string): void => {
        this.log = (this.log + text).slice(-LOG_CHARS_MAX)
        if (startup === undefined || !this.ready.test((startup += text))) return
        startup = undefined
        resolve()
      }
      for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', append)
      child.on('error', error => append(error.message))
      child.once('close', (code, signal) => {
        this.#child = undefined
        const lines = startup?.trim().split('\n').slice(-LOG_LINES_IN_ERROR)
        if (lines !== undefined) reject(new UsageError(`${this.name} did not start:\n${lines.join('\n')}`))
        else if (!this.#expectsExit) this.onCrash(String(code ?? signal))
      })
    })
  }

  /** Resolves when it has exited. */
  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#expectsExit = true
    this.#child?.kill(signal)
    this.resume()
    return this.#closed
  }

  pause(): void {
    this.#child?.kill('SIGSTOP')
  }

  resume(): void {
    this.#child?.kill('SIGCONT')
  }
}
