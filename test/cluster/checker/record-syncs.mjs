// Preloaded into a node: after each sync of a journal segment, notes the last record that it covered in the file
// `<data directory>.synced`. The journal's own SYNCED lags, so a cut there would drop data that was on the device.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

// See docs/format/journal.md.
const SEGMENT_HEADER_BYTES = 60
const RECORD_SEQUENCE = 8

const { fdatasync, fdatasyncSync } = fs
const header = Buffer.alloc(16)
let last = { file: '', offset: 0, sequence: 0n }

/** Call before the sync. Returns what to call once it has succeeded. */
function covered(fd) {
  const path = fs.readlinkSync(`/proc/self/fd/${fd}`)
  const dir = /^(.*)\/journal\/\d+\.seg$/.exec(path)?.[1]
  if (dir === undefined) return () => undefined
  // The journal's descriptor cannot be read.
  const reader = fs.openSync(`/proc/self/fd/${fd}`, 'r')
  const file = `${path} ${fs.fstatSync(reader).ino}`
  if (last.file !== file) last = { file, offset: SEGMENT_HEADER_BYTES, sequence: 0n }
  while (fs.readSync(reader, header, 0, header.length, last.offset) === header.length && header.readUInt32LE() > 0) {
    last = { file, offset: last.offset + header.readUInt32LE(), sequence: header.readBigUInt64LE(RECORD_SEQUENCE) }
  }
  fs.closeSync(reader)
  const text = String(last.sequence).padStart(20)
  return () => {
    try {
      fs.writeFileSync(`${dir}.synced`, text, { flag: fs.constants.O_WRONLY | fs.constants.O_CREAT })
    } catch (error) {
      if (error.code !== 'ENOSPC') throw error
    }
  }
}

fs.fdatasync = (fd, done) => {
  const note = covered(fd)
  fdatasync(fd, error => {
    if (error === null) note()
    done(error)
  })
}
fs.fdatasyncSync = fd => {
  const note = covered(fd)
  fdatasyncSync(fd)
  note()
}
syncBuiltinESMExports()
