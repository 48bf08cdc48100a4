// One server per data directory. The lock is the kernel's, on an open file, so it ends with the process however that
// ends; the process id in the file serves the message.

import { closeSync, existsSync, ftruncateSync, openSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { FILE_MODE, isOutOfSpace, writeAll } from '../base/durable-file.js'
import { UsageError } from '../base/errors.js'
import { systemErrorText } from './system-error.js'
import { addon } from '../native/addon.js'

export const LOCK_NAME = 'LOCK'
const EWOULDBLOCK = -11

/** Folders locked by this process, which its own process id in the file cannot tell. */
const held = new Set<string>()

export class DirectoryLock {
  readonly #path: string
  readonly #fd: number

  /** @throws UsageError when another server, or this process, holds the directory */
  constructor(dir: string) {
    this.#path = join(dir, LOCK_NAME)
    if (held.has(this.#path)) throw inUse(dir, process.pid)
    this.#fd = openSync(this.#path, 'a+', FILE_MODE)
    try {
      this.#lock(dir)
    } catch (error) {
      closeSync(this.#fd)
      throw error
    }
    held.add(this.#path)
  }

  #lock(dir: string): void {
    const owner = readOwner(this.#path)
    const result = addon.lockFile(this.#fd)
    if (result === EWOULDBLOCK) throw inUse(dir, owner?.pid)
    if (result < 0) throw new UsageError(`The data folder ${dir} cannot be locked: ${systemErrorText(result)}.`)
    if (owner !== undefined && owner.pid !== process.pid && holds(owner, this.#path)) throw inUse(dir, owner.pid)
    ftruncateSync(this.#fd)
    try {
      writeAll(this.#fd, Buffer.from(`${process.pid} ${startOf(process.pid)}\n`))
    } catch (error) {
      // The kernel's lock holds without the process id.
      if (!isOutOfSpace(error)) throw error
    }
  }

  /** Whether a server, or this process, uses the directory at this moment. Changes nothing. */
  static isHeld(dir: string): boolean {
    const path = join(dir, LOCK_NAME)
    if (held.has(path)) return true
    if (!existsSync(path)) return false
    const owner = readOwner(path)
    if (owner !== undefined && holds(owner, path)) return true
    const fd = openSync(path, 'r')
    const result = addon.lockFile(fd)
    closeSync(fd)
    return result === EWOULDBLOCK
  }

  release(): void {
    if (!held.delete(this.#path)) return
    ftruncateSync(this.#fd)
    closeSync(this.#fd)
  }
}

interface Owner {
  readonly pid: number
  /** As startOf() gave it: a process id is used again, the pair is not. */
  readonly start: string
}

function readOwner(path: string): Owner | undefined {
  const match = /^(\d+) (\d*)\n$/.exec(readFileSync(path, 'latin1'))
  return match ? { pid: Number(match[1]), start: match[2] } : undefined
}

/** A process outlives a server that ran in a terminated worker, but no longer has the file open. */
function holds(owner: Owner, path: string): boolean {
  if (!isAlive(owner)) return false
  const { dev, ino } = statSync(path)
  try {
    return readdirSync(`/proc/${owner.pid}/fd`).some(fd => {
      const file = statSync(`/proc/${owner.pid}/fd/${fd}`, { throwIfNoEntry: false })
      return file?.dev === dev && file.ino === ino
    })
  } catch {
    // The descriptors of another user's process cannot be read.
    return true
  }
}

function isAlive(owner: Owner): boolean {
  try {
    process.kill(owner.pid, 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') return false
  }
  return owner.start === startOf(owner.pid)
}

/** When the process started, in the kernel's ticks; empty when it has ended, and where there is no /proc. */
function startOf(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The second field is the program's name in parentheses and may contain anything; the start is the 22nd.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    // One that was killed stays listed until its parent asks for it, which in a container may be never.
    return fields[0] === 'Z' ? '' : fields[19]
  } catch {
    return ''
  }
}

function inUse(dir: string, pid: number | undefined): UsageError {
  const who = pid === undefined ? 'another server' : `the process ${pid}`
  return new UsageError(`The data folder ${dir} is in use by ${who}.`)
}
