// Both ends of a child process that works away from the server's event loop and heap. The job is its first
// argument, the result its standard output, and warnings or the cause of a failure its standard error.

import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'
import type { SocketConstructorOpts } from 'node:net'
import { fileURLToPath } from 'node:url'
import { hasCode, writeAll } from '../base/durable-file.js'
import { joinedChunks } from '../base/joined-chunks.js'
import type { Log } from '../base/log.js'
import { openPipe } from '../native/unix-socket.js'

const MESSAGE_CHARS_MAX = 8192
/** One event-loop iteration reads no more than the pipe holds, and a busy server has few iterations. */
const PIPE_BYTES = 1 << 20

export interface ChildOptions {
  readonly log: Pick<Log, 'warning'>
  /** Kills the child. */
  readonly signal?: AbortSignal
}

export class ChildFailure extends Error {
  constructor(
    message: string,
    readonly signal: NodeJS.Signals | null,
  ) {
    super(message)
  }
}

/** What Node needs to run the program whose built file has this URL. */
export function childArguments(program: URL): string[] {
  const path = fileURLToPath(program)
  const isSource = import.meta.url.endsWith('.ts')
  // As for the server: V8 would otherwise size the young generation by the machine's memory.
  const flags = ['--max-semi-space-size=4']
  return isSource ? [...flags, '--import', import.meta.resolve('tsx'), path.replace(/js$/, 'ts')] : [...flags, path]
}

/**
 * Starts the child at the first read and yields its output. Ends, or throws, only once the child is gone.
 * @param program the URL of its built file
 */
export async function* childOutput(
  program: URL,
  job: object,
  { log, signal }: ChildOptions,
): AsyncGenerator<Buffer, void, undefined> {
  signal?.throwIfAborted()
  const args = [...childArguments(program), JSON.stringify(job), String(process.pid)]
  const { readFd, writeFd } = openPipe(PIPE_BYTES)
  const output = new Socket({ fd: readFd, writable: false, highWaterMark: PIPE_BYTES } as SocketConstructorOpts)
  using _ = { [Symbol.dispose]: () => void output.destroy() }
  const child = spawnInto(writeFd, args)
  if (child.pid === undefined) await new Promise((_, reject) => child.once('error', reject))
  const closed = new Promise(resolve => child.once('close', resolve))
  const kill = (): void => {
    child.kill('SIGKILL')
    output.destroy()
  }
  let messages = ''
  child.stderr!.setEncoding('utf8').on('data', text => (messages = (messages + text).slice(0, MESSAGE_CHARS_MAX)))
  signal?.addEventListener('abort', kill)
  try {
    yield* joinedChunks(output, PIPE_BYTES)
    if ((await closed) !== 0) {
      const { signalCode, exitCode } = child
      throw new ChildFailure(messages.trim() || `the child process ended with ${signalCode ?? exitCode}`, signalCode)
    }
    for (const line of messages.split('\n')) if (line !== '') log.warning(line)
  } finally {
    signal?.removeEventListener('abort', kill)
    kill()
    await closed
  }
}

/** Closes `outputFd`, so that the output ends with the child. */
function spawnInto(outputFd: number, args: readonly string[]): ChildProcess {
  try {
    return spawn(process.execPath, args, {
      env: { ...process.env, NODE_OPTIONS: '' },
      stdio: ['pipe', outputFd, 'pipe'],
    })
  } finally {
    closeSync(outputFd)
  }
}

export interface ChildOutput {
  /** Blocks while the parent does not read. */
  write(bytes: Uint8Array): void
  warn(message: string): void
}

/** A module loader may have made the pipe non-blocking. */
function writeOutput(bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(1, bytes, at)
    } catch (error) {
      if (!hasCode(error, 'EAGAIN')) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
    }
  }
}

export async function childMain<Job>(run: (job: Job, output: ChildOutput) => Promise<void>): Promise<never> {
  // process.exit() would wait for a running checkpoint.
  const end = (): void => void process.kill(process.pid, 'SIGKILL')
  // Standard input closes when the parent dies, but the job would open the store before that is noticed.
  if (process.ppid !== Number(process.argv[3])) end()
  process.stdin.on('close', end).resume()
  const warn = (message: string): void => writeAll(2, Buffer.from(`${message}\n`))
  try {
    await run(JSON.parse(process.argv[2]) as Job, { write: writeOutput, warn })
  } catch (error) {
    warn((error as Error).message)
    process.exit(1)
  }
  process.exit(0)
}
