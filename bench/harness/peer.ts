// A server under measurement, in a process and a directory of its own: Millrace, a peer with the same fsync policy, the
// floor (floor.cc), or a server that somebody runs elsewhere, whose costs cannot be read.

import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from './benchmark.js'
import { Client } from './client.js'
import { childrenOf, cpuSecondsOf, procField, rssAnonBytesOf, unlessGone } from './processes.js'
import { findProgram, millraceCommand, referenceProgram } from './programs.js'

export type PeerName =
  | 'redis'
  | 'valkey'
  | 'kvrocks'
  | 'rabbitmq'
  | 'postgres'
  | 'millrace'
  | 'floor'
  | `${string}:${number}`
export type Fsync = 'always' | 'everysec' | 'no'

const FLOOR_SOURCE = fileURLToPath(new URL('floor.cc', import.meta.url))
/** Asking more often takes a core from the server that starts. */
const START_LOOK_MS = 5
const PAGE_CACHE = '64mb'
/** Under everysec, Redis postpones a write by up to two seconds. */
const LOG_FLUSH_MS = 2500
/** Kvrocks 2.14 can hang on a SIGTERM that closely follows its start. */
const KVROCKS_STOP_MS = 120_000
const EXIT_NOTICE_MS = 500
const MEMORY_SAMPLE_MS = 50
const LOG_TAIL_CHARS = 2000

/** A peer without work left from what it was asked before uses no more than this share of a core. */
const IDLE_SHARE = 0.05
const IDLE_LOOK_MS = 300
const IDLE_WAIT_MS_MAX = 20_000

export class Peer {
  readonly dir: string
  readonly #foreign: { readonly host: string; readonly port: number } | undefined
  #child: ChildProcess | undefined
  #log = ''
  #peakBytes = 0
  port = 0

  /** @param program runs with its default settings and the append-only log; for Millrace, the Node.js executable */
  constructor(
    readonly name: PeerName,
    readonly fsync: Fsync,
    readonly flags: readonly string[] = [],
    readonly program?: string,
  ) {
    const place = /^(.+):(\d+)$/.exec(name)
    if (place !== null) this.#foreign = { host: place[1], port: Number(place[2]) }
    this.dir = mkdtempSync(join(process.env.BENCH_DIR ?? tmpdir(), 'bench-'))
  }

  /** Millrace with its default settings, unlike `new Peer('millrace', …)`, which has a small page cache. */
  static millrace(...flags: string[]): Peer {
    return new Peer('millrace', 'everysec', flags, process.execPath)
  }

  /** The end of what it has printed since its last start. */
  get log(): string {
    return this.#log
  }

  get foreign(): boolean {
    return this.#foreign !== undefined
  }

  get host(): string {
    return this.#foreign?.host ?? '127.0.0.1'
  }

  /** Starts it on its folder, by default on a free port; resolves with the milliseconds until it answered PING. */
  async start(port?: number): Promise<number> {
    const began = performance.now()
    if (this.#foreign !== undefined) {
      await this.#takeForeign(this.#foreign.host, this.#foreign.port)
      return performance.now() - began
    }
    this.port = port ?? (await freePort())
    this.#log = ''
    const [program, args] = this.commandLine()
    if (findProgram(program) === undefined)
      throw new UsageError(`${program} was not found; install it, and put it on the PATH`)
    this.#child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env: this.environment() })
    await once(this.#child, 'spawn')
    for (const output of [this.#child.stdout!, this.#child.stderr!]) {
      output.on('data', chunk => (this.#log = (this.#log + chunk).slice(-LOG_TAIL_CHARS)))
    }
    while (!(await this.isReady())) {
      const status = this.#child.exitCode ?? this.#child.signalCode
      if (status !== null) throw new Error(`${this.name} exited with ${status} at startup`)
      await sleep(START_LOOK_MS)
    }
    return performance.now() - began
  }

  /** Starts the server, runs `work`, and removes the server and its data. A failure includes the log of a crash. */
  async use<T>(work: (peer: Peer) => Promise<T>): Promise<T> {
    try {
      await this.start()
      return await work(this)
    } catch (cause) {
      // A client can notice a crash before this process does.
      await sleep(EXIT_NOTICE_MS)
      const status = this.#child?.exitCode ?? this.#child?.signalCode ?? null
      if (status === null) throw cause
      throw new Error(`${(cause as Error).message}\nThe server exited with ${status}:\n${this.#log}`, { cause })
    } finally {
      await this.remove()
    }
  }

  protected async isReady(): Promise<boolean> {
    return (await answer(this.host, this.port, 'PING'))?.startsWith('+PONG') === true
  }

  protected environment(): NodeJS.ProcessEnv {
    return process.env
  }

  protected commandLine(): [program: string, args: string[]] {
    const port = String(this.port)
    if (this.name === 'floor') {
      const program = join(this.dir, 'floor')
      execFileSync('g++', ['-std=c++17', '-O2', '-Wall', '-Wextra', '-Werror', '-o', program, FLOOR_SOURCE])
      return [program, [port, this.dir, this.fsync]]
    }
    const place = ['--port', port, '--bind', '127.0.0.1', '--dir', this.dir]
    if (this.name === 'kvrocks') return [this.program ?? 'kvrocks', [...place, ...this.flags]]
    const common = [...place, '--maxclients', '12000', '--appendfsync', this.fsync]
    if (this.name !== 'millrace') {
      const withLog = ['--save', '', '--appendonly', 'yes', '--daemonize', 'no']
      return [this.program ?? referenceProgram(), [...common, ...withLog, ...this.flags]]
    }
    if (this.program === undefined) common.push('--page-cache-bytes', PAGE_CACHE)
    return [this.program ?? process.execPath, [...millraceCommand(), ...common, ...this.flags]]
  }

  /** What is measured fills the server, so a foreign one must be empty, and is emptied again at the end. */
  async #takeForeign(host: string, port: number): Promise<void> {
    const size = await answer(host, port, 'DBSIZE')
    if (size === undefined) throw new Error(`--compare ${this.name}: nobody answers there`)
    if (!size.startsWith(':0\r')) {
      throw new Error(`--compare ${this.name}: its database must be empty and DBSIZE says ${size.trim()}`)
    }
    // remove() flushes a foreign server once it has a port, so a refused one must get none.
    this.port = port
  }

  get pid(): number {
    return this.#child!.pid!
  }

  /** Waits until what was asked before is done, such as a checkpoint or a rewrite: no row pays for its preparation. */
  async settle(): Promise<void> {
    if (this.foreign) return
    const until = performance.now() + IDLE_WAIT_MS_MAX
    for (let before = this.cpuSeconds(); performance.now() < until;) {
      await sleep(IDLE_LOOK_MS)
      const now = this.cpuSeconds()
      if ((now - before) * 1000 <= IDLE_LOOK_MS * IDLE_SHARE) return
      before = now
    }
  }

  /** As cpuSecondsOf(); 0 for a foreign peer. */
  cpuSeconds(): number {
    return this.foreign ? 0 : cpuSecondsOf(this.pid)
  }

  /** Anonymous resident memory in bytes; 0 for a foreign peer. */
  rssAnonBytes(): number {
    return this.foreign ? 0 : rssAnonBytesOf(this.pid)
  }

  /** Runs `work`, and returns its result and the highest rssAnonBytes() of this and earlier calls. */
  async withPeakMemory<T>(work: () => Promise<T>): Promise<[result: T, peakBytes: number]> {
    const sample = (): number => (this.#peakBytes = Math.max(this.#peakBytes, this.rssAnonBytes()))
    const timer = setInterval(sample, MEMORY_SAMPLE_MS)
    try {
      return [await work(), sample()]
    } finally {
      clearInterval(timer)
    }
  }

  /** Since the last start, including child processes. */
  writtenBytes(): number {
    return this.#ioBytes('write_bytes')
  }

  /** From the device since the last start, including child processes. */
  readBytes(): number {
    return this.#ioBytes('read_bytes')
  }

  #ioBytes(field: string): number {
    return [this.pid, ...childrenOf(this.pid)].reduce((sum, pid) => sum + procField(pid, 'io', field), 0)
  }

  diskBytes(): number {
    // A checkpoint may end a journal segment between the listing and the look at it: gone is 0 bytes.
    return this.#files().reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * 512, 0)
  }

  /** Evicts the data files from the kernel's cache, except for the pages that a running server has mapped. */
  dropFileCache(): void {
    for (const path of this.#files()) {
      const { status } = spawnSync('dd', [`of=${path}`, 'oflag=nocache', 'conv=nocreat,notrunc,fdatasync', 'count=0'])
      if (status !== 0 && existsSync(path)) throw new Error(`dd could not drop the cache of ${path}`)
    }
  }

  /** Stops the server in order, so that its next start has a cold file cache. */
  async stopCold(): Promise<void> {
    await this.settle()
    await this.end('SIGTERM')
    this.dropFileCache()
  }

  /** Makes the data cold without a restart. Kvrocks keeps its block cache. */
  async dropCaches(): Promise<void> {
    if (this.name === 'millrace') {
      const [, bytes] = await this.call<string[]>('CONFIG', 'GET', 'page-cache-bytes')
      await this.call('SAVE')
      await this.call('CONFIG', 'SET', 'page-cache-bytes', '1mb')
      await this.settle()
      await this.call('CONFIG', 'SET', 'page-cache-bytes', bytes)
    } else await this.settle()
    this.dropFileCache()
  }

  /** Closes all clients, deletes all keys, and waits until they are freed. A server without RESP only gets the wait. */
  async empty(): Promise<void> {
    if (this.name !== 'rabbitmq' && this.name !== 'postgres') {
      await this.call('CLIENT', 'KILL', 'TYPE', 'normal')
      await this.call('FLUSHALL')
    }
    await this.settle()
  }

  /** On a connection of its own. */
  async call<Reply>(...words: (string | number)[]): Promise<Reply> {
    const client = await Client.connect(this.port)
    return client.call<Reply>(...words).finally(() => client.close())
  }

  #files(): string[] {
    return readdirSync(this.dir, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath ?? entry.path, entry.name))
  }

  /** To its process and that one's children; nothing for a foreign peer, or one that is not running. */
  signal(signal: NodeJS.Signals): void {
    if (this.#child?.exitCode !== null || this.#child.signalCode !== null) return
    for (const pid of [...childrenOf(this.pid), this.pid]) unlessGone(() => process.kill(pid, signal), true)
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child
    if (!child || child.exitCode !== null || child.signalCode !== null) return
    const gone = once(child, 'exit')
    this.signal(signal)
    const late = this.name === 'kvrocks' ? setTimeout(() => this.signal('SIGKILL'), KVROCKS_STOP_MS) : undefined
    await gone
    clearTimeout(late)
  }

  /** kill -9, once acknowledged writes have reached the log. */
  async crash(): Promise<void> {
    await sleep(LOG_FLUSH_MS)
    await this.end('SIGKILL')
  }

  async remove(): Promise<void> {
    await this.end('SIGKILL')
    if (this.foreign && this.port !== 0) await answer(this.host, this.port, 'FLUSHDB')
    // A killed redis-server leaves the child that rewrites its log writing for a moment.
    for (let attempt = 1; ; attempt++)
      try {
        return rmSync(this.dir, { recursive: true, force: true })
      } catch (err) {
        if (attempt === 50) throw err
        await sleep(100)
      }
  }
}

export async function freePort(): Promise<number> {
  const server = net.createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as net.AddressInfo
  server.close()
  await once(server, 'close')
  return port
}

/** The first bytes of the reply to an inline command; undefined when nobody answers. */
function answer(host: string, port: number, command: string): Promise<string | undefined> {
  return new Promise(resolve => {
    const socket = net.connect(port, host)
    let text = ''
    socket.on('connect', () => socket.write(`${command}\r\n`))
    socket.on('data', chunk => {
      text += chunk.toString('latin1')
      if (!text.includes('\n')) return
      socket.destroy()
      resolve(text)
    })
    for (const event of ['error', 'close']) socket.on(event, () => resolve(undefined))
  })
}
