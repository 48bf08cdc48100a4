// Handles SIGBUS, which a failing device or a truncated file causes when LMDB reads through its mapping. The process
// exits with a message, unless the file is guarded. Then the reader sees zeros, detects them as corruption, and can ask
// afterwards whether a fault was the cause.
//
// Invariant: such zeros are never stored. A writer compares readFaults() before and after its reads.

import { addon } from './addon.js'

/** The addon's part. A number below zero is -errno. */
export interface BusErrorAddon {
  installBusErrorHandler(message: Uint8Array, readerTableMessage: Uint8Array): number
  guardMapped(path: Uint8Array): number
  /** The file is about to be unmapped. */
  unguardMapped(): void
  /** The number of unreadable pages that were met in guarded files since the process started. */
  readFaults(): number
  /** Makes the next access to each unreadable page retry the device. Returns their number. */
  restorePages(): number
  /** Makes the faults of the calling thread fatal in a guarded file too. It is for the one thread that writes. */
  makeBusErrorFatal(): void
}

/** A fault outside a guarded file then writes the text for its file to standard error and exits with status 1. */
export function installBusErrorHandler(text: string, readerTableText: string): void {
  addon.installBusErrorHandler(Buffer.from(text), Buffer.from(readerTableText))
}

/** Guards one mapped file, replacing the previous one. It needs the handler. Returns whether it could. */
export function guardMapped(path: string): boolean {
  return addon.guardMapped(Buffer.from(path)) === 0
}

export const { unguardMapped, readFaults, restorePages, makeBusErrorFatal }: BusErrorAddon = addon
