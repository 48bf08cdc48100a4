// The memory limits of this process's cgroup and of those above it, for cgroup v1 and v2.

import { posix } from 'node:path'

/** The text of a file; '' if it cannot be read. */
export type ReadText = (path: string) => string

export interface CgroupLimit {
  readonly limitBytes: number
  /** Anonymous memory of all processes under the limit, such as the RDB child. File pages are reclaimed on demand. */
  readonly usedBytes: number
}

interface Mount {
  readonly isV1: boolean
  /** The cgroup that appears at `directory`. */
  readonly root: string
  readonly directory: string
}

export class CgroupMemory {
  readonly #read: ReadText
  #mounts: readonly Mount[] | undefined

  constructor(read: ReadText) {
    this.#read = read
  }

  /**
   * Read anew each time: limits can change, and the process can be moved. v2's memory.high counts, because a process
   * above it is stalled. v1's soft limit does not: it only orders reclaim.
   * @param runtimeLimit what Node reports, or 0. It covers layouts that are not understood here.
   */
  limits(runtimeLimit = 0): CgroupLimit[] {
    const { isV1, directories } = this.#hierarchy()
    const limits = directories.flatMap((directory, depth) => {
      const stat = (name: string): number =>
        Number(new RegExp(`^${name} (\\d+)`, 'm').exec(this.#read(`${directory}/memory.stat`))?.[1])
      const files = isV1 ? ['limit_in_bytes'] : ['max', 'high']
      const values = files.map(name => this.#number(directory, name))
      // It includes the cgroups above the mount, which a container cannot see.
      if (isV1 && depth === directories.length - 1) values.push(stat('hierarchical_memory_limit'))
      const limitBytes = Math.min(...values.filter(isLimit))
      return limitBytes === Infinity ? [] : [{ limitBytes, usedBytes: stat(isV1 ? 'total_rss' : 'anon') || 0 }]
    })
    const isSoft = (): boolean =>
      isV1 && directories.some(at => this.#number(at, 'soft_limit_in_bytes') === runtimeLimit)
    const isNew = isLimit(runtimeLimit) && !limits.some(({ limitBytes }) => limitBytes === runtimeLimit)
    return isNew && !isSoft() ? [...limits, { limitBytes: runtimeLimit, usedBytes: 0 }] : limits
  }

  /** What can be charged before any of the cgroups must give up cached file pages. */
  unusedBytes(): number {
    const { isV1, directories } = this.#hierarchy()
    const unused = directories.flatMap(directory => {
      const limits = (isV1 ? ['limit_in_bytes'] : ['max', 'high']).map(name => this.#number(directory, name))
      return limits.filter(isLimit).map(limit => limit - this.#number(directory, isV1 ? 'usage_in_bytes' : 'current'))
    })
    return Math.max(Math.min(...unused), 0)
  }

  #number(directory: string, name: string): number {
    return Number(this.#read(`${directory}/memory.${name}`))
  }

  /** The directories of the process's cgroup and its visible ancestors, innermost first. */
  #hierarchy(): { isV1: boolean; directories: string[] } {
    const memberships = this.#read('/proc/self/cgroup')
    const v1 = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(memberships)
    const isV1 = v1 !== null
    const own = (v1 ?? /^0::(.*)$/m.exec(memberships))?.[1]
    this.#mounts ??= mountsIn(this.#read('/proc/self/mountinfo'))
    for (const mount of this.#mounts) {
      if (own === undefined || mount.isV1 !== isV1 || own.startsWith('/..')) continue
      const names = posix.relative(mount.root, own).split('/').filter(Boolean)
      if (names[0] === '..') continue
      const below = names.map((_, i) => posix.join(mount.directory, ...names.slice(0, i + 1)))
      return { isV1, directories: [mount.directory, ...below].reverse() }
    }
    return { isV1, directories: [] }
  }
}

/** v1 and Node write "unlimited" as a number near 2^63 or 2^64. */
function isLimit(bytes: number): boolean {
  return bytes > 0 && bytes <= Number.MAX_SAFE_INTEGER
}

function mountsIn(mountinfo: string): Mount[] {
  const unescaped = (path: string): string =>
    path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)))
  return mountinfo.split('\n').flatMap(line => {
    const [mount, fileSystem = ''] = line.split(' - ')
    const [type, , options = ''] = fileSystem.split(' ')
    const isV1 = type === 'cgroup' && options.split(',').includes('memory')
    if (!isV1 && type !== 'cgroup2') return []
    const [root, directory] = mount.split(' ').slice(3, 5).map(unescaped)
    return [{ isV1, root, directory }]
  })
}
