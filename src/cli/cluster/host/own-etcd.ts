// The etcd that a host runs when no external etcd is configured. Whoever can write to etcd controls the cluster, so
// this etcd has no TCP port: it listens on sockets in a directory that only the host's user can enter.

import { chmodSync, existsSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory, writeFileAtomically } from '../../../base/durable-file.js'
import type { Log } from '../../../base/log.js'
import { chooseCopyOnWrite } from '../../../storage/disk/copy-on-write.js'
import { ETCD_READY, etcdArguments } from '../local-process.js'
import { SupervisedProcess } from '../supervisor.js'
import type { Supervision } from '../supervisor.js'
import { isHostDirectory, withReserve } from './directory.js'
import { allocateAhead, guardLog, lacksSpace, releaseSpace } from './etcd-space.js'

const HOME = 'etcd'
const DATA = 'data'
const STARTED = 'started'
const PLACE = 'place'
const FULL_DISK_ATTEMPTS = 4
/** etcd 3.4 takes only socket names of this form, in its working directory. */
const [CLIENT_SOCKET, PEER_SOCKET] = ['client:0', 'peer:0']
/** A lone member would otherwise wait up to a second to elect itself. */
const QUICK_ELECTION = ['--heartbeat-interval=50', '--election-timeout=250']
const ERROR_LINE = / [EC] \| |"level":"(error|panic|fatal)"|^panic: /

export const etcdHomeOf = (dir: string): string => join(dir, HOME)
export const etcdSocketOf = (dir: string): string => join(dir, 'etcd.sock')

export class OwnEtcd extends SupervisedProcess {
  readonly #dir: string

  constructor(program: string, dir: string, log: Log, supervision: Supervision) {
    const flags = etcdArguments(DATA, `unix://${CLIENT_SOCKET}`, `unix://${PEER_SOCKET}`)
    super('etcd', [program, ...flags, ...QUICK_ELECTION], ETCD_READY, {
      ...supervision,
      cwd: etcdHomeOf(dir),
      obstacle: () => (isHostDirectory(dir) ? undefined : `the data of ${dir} is missing`),
      onLine: line => log[ERROR_LINE.test(line) ? 'warning' : 'verbose'](`etcd: ${line}`),
    })
    this.#dir = dir
  }

  override async start(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        withReserve(this.#dir, () => prepare(this.#dir))
        await super.start()
        break
      } catch (error) {
        const mayWork = attempt < FULL_DISK_ATTEMPTS && !this.isStopping && lacksSpace((error as Error).message)
        if (!mayWork || !releaseSpace(this.#dir)) throw error
      }
    }
    const path = join(etcdHomeOf(this.#dir), STARTED)
    try {
      if (!existsSync(path)) writeFileAtomically(path, Buffer.alloc(0))
      allocateAhead(this.#dir, join(etcdHomeOf(this.#dir), DATA))
    } catch (error) {
      await this.kill()
      throw error
    }
  }
}

/** Whether etcd's directory was copied since the last call of notePlace(). */
export function isEtcdCopied(dir: string): boolean {
  const path = join(etcdHomeOf(dir), PLACE)
  return existsSync(path) && readFileSync(path, 'latin1') !== placeOf(dir)
}

/** Call once etcd is ready. @throws the system's error */
export function notePlace(dir: string): void {
  const path = join(etcdHomeOf(dir), PLACE)
  if (!existsSync(path) || isEtcdCopied(dir))
    withReserve(dir, () => writeFileAtomically(path, Buffer.from(placeOf(dir))))
}

function placeOf(dir: string): string {
  const { ino, birthtimeNs } = statSync(join(etcdHomeOf(dir), STARTED), { bigint: true })
  return `${ino}@${birthtimeNs}\n`
}

function prepare(dir: string): void {
  const home = etcdHomeOf(dir)
  makeDirectory(home)
  chmodSync(home, 0o700)
  chooseCopyOnWrite(home)
  // If etcd's first start was interrupted, it may never elect itself. Its data has no records yet, so nothing is lost.
  if (!existsSync(join(home, STARTED))) rmSync(join(home, DATA), { recursive: true, force: true })
  guardLog(join(home, DATA))
  // etcd does not replace the sockets that a killed etcd has left.
  for (const path of [join(home, CLIENT_SOCKET), join(home, PEER_SOCKET), etcdSocketOf(dir)])
    rmSync(path, { force: true })
  symlinkSync(join(HOME, CLIENT_SOCKET), etcdSocketOf(dir))
}
