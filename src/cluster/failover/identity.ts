// The node's id and incarnation, kept in the data directory. The incarnation survives a restart only if the directory
// still holds everything that the node had journaled. See docs/format/cluster.md.

import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomically } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { reserveOf } from '../../storage/disk/reserve-file.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import type { JournalGuard } from '../evidence/journal-guard.js'
import type { NodeRecord } from '../records.js'

export const IDENTITY_FILE = 'cluster.json'
const VERSION = 1
const DATA_PATHS = ['journal', join('store', DATA_FILE)]
const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id'

interface Saved {
  readonly version: number
  readonly id: string
  /** `<id of the data>.<times that its journal may have lost its tail>` */
  readonly incarnation: string
  readonly starts: number
  readonly bootId: string
  /** Distinguishes the data files from copies of them. */
  readonly files: string
  /** Written by earlier releases: of the last change to the node's shard or slots that it has seen. */
  readonly revision?: number
  /** The journal's position after an orderly shutdown. */
  readonly stoppedAt?: string
}

/** Whether two incarnations differ by lost tails of the journal at most. */
export function isSameData(a: string, b: string): boolean {
  return a.split('.')[0] === b.split('.')[0]
}

/** Methods that write throw the system's error. */
export class Identity {
  id: string
  readonly #dir: string
  readonly #bootId = existsSync(BOOT_ID_PATH) ? readFileSync(BOOT_ID_PATH, 'latin1').trim() : randomHex(16)
  #saved: Saved | undefined
  #started = false

  /** @throws UsageError */
  constructor(dir: string) {
    this.#dir = dir
    this.#saved = read(join(dir, IDENTITY_FILE))
    this.id = this.#saved?.id ?? randomHex(20)
  }

  get isNew(): boolean {
    return this.#saved === undefined
  }

  get incarnation(): string {
    return this.#saved?.incarnation ?? ''
  }

  get starts(): number {
    return this.#saved?.starts ?? 0
  }

  /**
   * Call before the node registers or journals anything. Returns why it is a new incarnation, if it is.
   * @param known what etcd has recorded of this node
   */
  start(known: NodeRecord | undefined, position: string, journal?: JournalGuard): string | undefined {
    const saved = this.#saved
    const replaced = this.#whyReplaced(known, position)
    const lostPower = saved?.stoppedAt === undefined && saved?.bootId !== this.#bootId
    const lostTail = replaced === undefined && journal?.hasLostTail(lostPower) === true
    if (replaced !== undefined) journal?.restart()
    const [data, losses] = this.incarnation.split('.')
    this.#save({
      version: VERSION,
      id: known?.id ?? this.id,
      incarnation:
        replaced === undefined ? `${data}.${Number(losses) + Number(lostPower || lostTail)}` : `${randomHex(8)}.0`,
      starts: Math.max(this.starts, known?.starts ?? 0) + 1,
      bootId: this.#bootId,
      files: this.#files(),
      revision: saved?.revision,
    })
    this.#started = true
    if (lostTail) return 'its journal has lost records'
    return replaced ?? (lostPower ? 'the machine went down while the node was running' : undefined)
  }

  get revision(): number {
    return this.#saved?.revision ?? 0
  }

  dropRevision(): void {
    if (this.revision !== 0) this.#save({ ...this.#saved!, revision: undefined })
  }

  /** The directory is a copy of one whose node crashed, or was running. */
  get isUncleanCopy(): boolean {
    const saved = this.#saved
    if (saved === undefined || saved.stoppedAt !== undefined) return false
    return DATA_PATHS.every(name => existsSync(join(this.#dir, name))) && !this.#hasFiles(saved.files)
  }

  /** After a full sync, or once a copy is known to be the node's latest data. */
  filesReplaced(): void {
    this.#save({ ...this.#saved!, files: this.#files() })
  }

  /** Call once the journal is synced for the last time. */
  stop(position: string): void {
    if (this.#started) this.#save({ ...this.#saved!, stoppedAt: position })
  }

  #whyReplaced(known: NodeRecord | undefined, position: string): string | undefined {
    const saved = this.#saved
    if (saved === undefined) return 'its data directory is new'
    if (saved.starts < (known?.starts ?? 0)) return 'its data directory is from an earlier run'
    if (saved.stoppedAt === undefined) return this.#hasFiles(saved.files) ? undefined : 'its data files were replaced'
    return saved.stoppedAt === position ? undefined : 'its data has changed since it was shut down'
  }

  /** Inode numbers are reused, hence the creation times. */
  #files(): string {
    const files = DATA_PATHS.map(name => statSync(join(this.#dir, name), { bigint: true }))
    return files.map(({ ino, birthtimeNs }) => `${ino}@${birthtimeNs}`).join(' ')
  }

  #hasFiles(files: string): boolean {
    const { birthtimeNs, ctimeNs } = statSync(this.#dir, { bigint: true })
    // Without statx, Node reports the change time as the creation time.
    const comparable = (text: string): string => (birthtimeNs === ctimeNs ? text.replaceAll(/@\d+/g, '') : text)
    return comparable(files) === comparable(this.#files())
  }

  #save(saved: Saved): void {
    const bytes = Buffer.from(`${JSON.stringify(saved)}\n`)
    reserveOf(this.#dir).drawFor(() => writeFileAtomically(join(this.#dir, IDENTITY_FILE), bytes))
    this.#saved = saved
    this.id = saved.id
  }
}

function randomHex(bytes: number): string {
  return randomBytes(bytes).toString('hex')
}

function read(path: string): Saved | undefined {
  if (!existsSync(path)) return undefined
  try {
    const saved: Saved = JSON.parse(readFileSync(path, 'utf8'))
    if (saved.version !== VERSION) throw new Error(`it is not of version ${VERSION}`)
    const isValid = /^[\da-f]{40} [\da-f]{16}\.\d+$/.test(`${saved.id} ${saved.incarnation}`)
    if (!isValid || !Number.isSafeInteger(saved.starts)) throw new Error('a field is malformed')
    return saved
  } catch (error) {
    throw new UsageError(`Cannot use ${path}: ${(error as Error).message}. Delete it to rejoin as a wiped node.`)
  }
}
