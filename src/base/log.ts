// The server's log: Redis' four levels on pino, one readable line per event. Handed to whoever has something to say.
// Lines go out at once and in order, so that the last one before a crash is there.

import { closeSync, fstatSync, openSync, statSync, writeSync } from 'node:fs'
import { resolve } from 'node:path'
import pino from 'pino'
import { FILE_MODE, hasCode } from './durable-file.js'
import { printableJson, printableLines } from './printable.js'

export const LOG_LEVELS = ['debug', 'verbose', 'notice', 'warning'] as const
export type LogLevel = (typeof LOG_LEVELS)[number]
export type LogThreshold = LogLevel | 'nothing'

export interface Log {
  /** What is less important is dropped; may be changed at any time. */
  level: LogThreshold
  debug(message: string): void
  verbose(message: string): void
  notice(message: string): void
  warning(message: string): void
}

/** Where lines go; each call is one whole line, its end included. */
export interface LogDestination {
  write(line: string): void
}

// pino's numbers of its own levels debug, info, warn and error, so that its tools understand ours.
const VALUES: Record<LogLevel, number> = { debug: 20, verbose: 30, notice: 40, warning: 50 }
const PIPE_WAIT_MS = 10
const MARKS: Record<LogLevel, string> = { debug: '.', verbose: '-', notice: '*', warning: '#' }

/**
 * @param destination a file path, or something with write(); standard output when left out
 * @param form 'line' for people, 'json' for machines
 */
export function createLog(
  level: LogThreshold,
  destination?: string | LogDestination,
  form: 'line' | 'json' = 'line',
): Log {
  const target = typeof destination === 'object' ? destination : fileDestination(destination)
  const format = form === 'json' ? printableJson : readable
  const stream = { write: (line: string) => void target.write(format(line)) }
  const log = pino<LogThreshold>(
    {
      level,
      customLevels: { ...VALUES, nothing: 100 },
      useOnlyCustomLevels: true,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: label => ({ level: label }) },
    },
    stream,
  )
  return {
    get level() {
      return log.level as LogThreshold
    },
    set level(next: LogThreshold) {
      log.level = next
    },
    debug: message => log.debug(message),
    verbose: message => log.verbose(message),
    notice: message => log.notice(message),
    warning: message => log.warning(message),
  }
}

/** Drops what cannot be written (a full disk, a closed pipe), and waits for a pipe that is merely full. */
export function fileDestination(path: string | undefined): LogDestination {
  const descriptor = path === undefined ? () => 1 : followedFile(resolve(path))
  let midLine = false
  return {
    write(line) {
      const fd = descriptor()
      const bytes = Buffer.from(midLine ? `\n${line}` : line)
      for (let done = 0; done < bytes.length;) {
        try {
          done += writeSync(fd, bytes, done)
          midLine = done < bytes.length
        } catch (error) {
          if (!hasCode(error, 'EAGAIN')) return
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PIPE_WAIT_MS)
        }
      }
    },
  }
}

/**
 * The descriptor of the file that is at `path` now. Redis opens its log for every line, so rotation sends no signal.
 * While the path cannot be opened, as when descriptors have run out, lines go to the previous file.
 */
function followedFile(path: string): () => number {
  let fd = openSync(path, 'a', FILE_MODE)
  return () => {
    try {
      const [named, open] = [statSync(path, { bigint: true, throwIfNoEntry: false }), fstatSync(fd, { bigint: true })]
      if (named?.ino === open.ino && named.dev === open.dev) return fd
      const previous = fd
      fd = openSync(path, 'a', FILE_MODE)
      closeSync(previous)
    } catch {
      // The next line tries again.
    }
    return fd
  }
}

/** A log that says nothing; for tests and embedding. */
export function silentLog(): Log {
  const nothing = (): void => undefined
  return { level: 'warning', debug: nothing, verbose: nothing, notice: nothing, warning: nothing }
}

/** `<pid> <time> <mark> <message>`, the marks as in Redis' log. */
function readable(line: string): string {
  const { pid, time, level, msg } = JSON.parse(line) as { pid: number; time: string; level: LogLevel; msg: string }
  return `${pid} ${time} ${MARKS[level]} ${printableLines(msg).replaceAll('\n', '\n  ')}\n`
}
