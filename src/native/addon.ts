// Loads native/build/Release/millrace.node, which the server requires. MILLRACE_ADDON=Debug loads the output of
// `npm run build:debug` instead.

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { UsageError } from '../base/errors.js'
import type { BusErrorAddon } from './bus-error.js'
import type { FileCacheAddon } from './file-cache.js'
import type { JournalVerifyAddon } from './journal-verify.js'
import type { LibmAddon } from './libm.js'
import type { LuaAddon } from './lua.js'
import type { MappedFileAddon } from './mapped-file.js'
import type { PageItemsAddon } from './page-items.js'
import type { RdbAddon } from './rdb.js'
import type { ReactorAddon } from './reactor.js'
import type { RowFileAddon } from './row-file.js'
import type { LoopCpuMeterAddon } from './loop-cpu-meter.js'

/** What the *_binding.cc files of native/src/ export. They check their own arguments. */
export interface Addon
  extends
    BusErrorAddon,
    FileCacheAddon,
    JournalVerifyAddon,
    LibmAddon,
    LuaAddon,
    MappedFileAddon,
    PageItemsAddon,
    RdbAddon,
    ReactorAddon,
    RowFileAddon,
    LoopCpuMeterAddon {
  crc32c(bytes: Uint8Array, from: number, to: number): number
  huffmanEncode(source: Buffer, from: number, to: number, block: Buffer, at: number): number
  huffmanDecode(source: Buffer, from: number, to: number, code: Buffer, target: Buffer, length: number): number
  writeRecords(fd: number, bytes: Uint8Array, length: number, offset: number): number
  beginWriteBack(fd: number): void
  canMap(bytes: number): boolean
  probeFileMap(fd: number, bytes: number): number
  fragmentBytes(path: Buffer): number
  reserveRoom(fd: number, offset: number, bytes: number): number
  sendBuffers(fd: number, buffers: readonly Uint8Array[]): number
  sendRange(fd: number, bytes: Uint8Array, from: number, to: number): number
  sendEach(bytes: Uint8Array, sends: Int32Array, count: number): number
  shutDown(fd: number): number
  tryReceive(fd: number, bytes: Uint8Array): number
  tryAccept(fd: number): number
  socketPair(fds: Uint8Array): number
  sendDatagram(address: Buffer, message: Buffer): number
  tuneSocket(fd: number, keepAliveS: number): void
  socketAddress(fd: number, ofPeer: 0 | 1): string
  lowerThreadPriority(threadId: number): number
  trimHeap(): number
  allocatorUsage(): { usedBytes: number; freeBytes: number }
  trimHeapSome(bytesMax: number, usMax: number): number
  trimHeapEnds(freeBytesMax: number, mappedBytesMin: number): number
  boundLmdbErrors(): number
  lockFile(fd: number): number
  exchange(host: Buffer, port: number, timeoutMs: number, request: Buffer, lines: number): Buffer
}

function remedy(): string {
  if (process.platform !== 'linux') return 'the server runs only on Linux'
  const script = fileURLToPath(new URL('../../scripts/install.mjs', import.meta.url))
  return `run "${existsSync(script) ? `node ${script}` : 'npm install'}" to build it`
}

function load(): Addon {
  // The same path from src/native/ and from dist/native/.
  const build = process.env.MILLRACE_ADDON === 'Debug' ? 'Debug' : 'Release'
  const path = fileURLToPath(new URL(`../../native/build/${build}/millrace.node`, import.meta.url))
  try {
    return createRequire(import.meta.url)(path) as Addon
  } catch (error) {
    const reason = error instanceof Error ? error.message.split('\n')[0] : String(error)
    const fail = (): never => {
      throw new UsageError(`The native addon cannot be loaded; ${remedy()}. (${reason})`)
    }
    return new Proxy({} as Addon, { get: () => fail })
  }
}

/**
 * If loading failed, every function throws the same UsageError. Importing never throws, so that `--help` and the client
 * tools still work and `startServer()` can reject.
 */
export const addon: Addon = load()
