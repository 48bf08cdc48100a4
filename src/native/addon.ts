// Loads millrace.node, which the server requires. MILLRACE_ADDON=Debug loads the output of `npm run build:debug`.

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from '../base/errors.js'
import { NATIVE_BUILD } from './build-directory.js'
import type { BusErrorAddon } from './bus-error.js'
import type { EntryFilterAddon } from './entry-filter.js'
import type { FileCacheAddon } from './file-cache.js'
import type { LibmAddon } from './libm.js'
import type { LmdbPageAddon } from './lmdb-page.js'
import type { LuaAddon } from './lua.js'
import type { MappedFileAddon } from './mapped-file.js'
import type { PageItemsAddon } from './page-items.js'
import type { RdbAddon } from './rdb.js'
import type { ReactorAddon } from './reactor.js'
import type { RowCodecAddon } from './row-codec.js'
import type { RowFileAddon } from './row-file.js'
import type { StallAlarmAddon } from './stall-alarm.js'
import type { LoopCpuMeterAddon } from './loop-cpu-meter.js'

/** What native/src/ exports through binding.h. The functions check their own arguments. */
export interface Addon
  extends
    BusErrorAddon,
    EntryFilterAddon,
    FileCacheAddon,
    LibmAddon,
    LmdbPageAddon,
    LuaAddon,
    MappedFileAddon,
    PageItemsAddon,
    RdbAddon,
    ReactorAddon,
    RowCodecAddon,
    RowFileAddon,
    StallAlarmAddon,
    LoopCpuMeterAddon {
  crc32c(bytes: Uint8Array, from: number, to: number): number
  huffmanEncode(source: Buffer, from: number, to: number, block: Buffer, at: number): number
  huffmanDecode(source: Buffer, from: number, to: number, code: Buffer, target: Buffer, length: number): number
  writeRecords(fd: number, bytes: Uint8Array, length: number, offset: number): number
  /**
   * The length of the records from `from` on whose checksums hold, whose effects fill them exactly and whose sequence
   * numbers go up from `firstSequence`. Stops after the record that reaches `wanted` bytes. Not for version 1 segments.
   * It verifies in bulk because a call for each checksum would dominate startup.
   */
  intactRecordBytes(bytes: Buffer, from: number, firstSequence: number, wanted: number): number
  beginWriteBack(fd: number): void
  discardMemory(bytes: Buffer): void
  canMap(bytes: number): boolean
  probeFileMap(fd: number, bytes: number): number
  reserveRoom(fd: number, offset: number, bytes: number): number
  punchHole(fd: number, offset: number, bytes: number): number
  seekData(fd: number, offset: number): number
  disableCopyOnWrite(fd: number): number
  enableCopyOnWrite(fd: number): number
  isCopyOnWrite(fd: number): number
  hasRedundantData(fd: number): number
  uncommittedBytes(path: Buffer): number
  commitBtrfs(fd: number): number
  lockReaderTable(fd: number): number
  suspendedMs(): number
  sendBuffers(fd: number, buffers: readonly Uint8Array[]): number
  sendRange(fd: number, bytes: Uint8Array, from: number, to: number): number
  sendEach(bytes: Uint8Array, sends: Int32Array, count: number): number
  shutDown(fd: number): number
  unsentInKernel(fd: number): number
  tryReceive(fd: number, bytes: Uint8Array): number
  listenTcp(ip: Buffer, port: number, backlog: number): number
  listenUnix(path: Buffer, backlog: number): number
  socketPair(fds: Int32Array): number
  openPipe(fds: Int32Array, bytes: number): number
  sendDatagram(address: Buffer, message: Buffer): number
  tuneSocket(fd: number, keepAliveS: number): void
  socketAddress(fd: number, ofPeer: 0 | 1): string
  trimHeap(): number
  allocatorUsage(): { usedBytes: number; freeBytes: number }
  trimHeapSome(bytesMax: number, usMax: number): number
  trimHeapEnds(freeBytesMax: number, mappedBytesMin: number): number
  /** Locks exclusively until `fd` is closed or the process ends. 0, or -errno: -EWOULDBLOCK (-11) if it is held. */
  lockFile(fd: number): number
  exchange(host: Buffer, port: number, timeoutMs: number, request: Buffer, lines: number): Buffer
}

const CONTAINER =
  '"docker build -t millrace . && docker run -p 127.0.0.1:6379:6379 -v millrace:/data ' +
  '-e MILLRACE_DEFAULT_REQUIREPASS=secret millrace" in a clone'

function hasGlibc(): boolean {
  return 'glibcVersionRuntime' in (process.report.getReport() as { header: object }).header
}

function refusal(reason: string): string {
  if (process.platform === 'win32') return `The server needs Linux. Use WSL 2, or run ${CONTAINER}.`
  if (process.platform !== 'linux') return `The server needs Linux. Run ${CONTAINER}.`
  if (!hasGlibc()) return `The server needs glibc, which Alpine lacks. Use node:26-trixie-slim, or run ${CONTAINER}.`
  const script = fileURLToPath(new URL('../../scripts/install.mjs', import.meta.url))
  const command = existsSync(script) ? `node ${script}` : 'npm install'
  return `The native addon cannot be loaded; run "${command}" to build it. (${reason})`
}

function load(): Addon {
  const build = process.env.MILLRACE_ADDON === 'Debug' ? 'Debug' : 'Release'
  try {
    return createRequire(import.meta.url)(join(NATIVE_BUILD, build, 'millrace.node')) as Addon
  } catch (error) {
    const reason = error instanceof Error ? error.message.split('\n')[0] : String(error)
    const fail = (): never => {
      throw new UsageError(refusal(reason))
    }
    return new Proxy({} as Addon, { get: () => fail })
  }
}

/**
 * If loading failed, every function throws the same UsageError. Importing never throws, so that `--help` and the client
 * tools still work and `startServer()` can reject.
 */
export const addon: Addon = load()
