// Files that no current server writes, assembled byte by byte. Strings are latin1.

import { putCrc64 } from '../../../src/rdb/crc64.js'
import { encodeCommand } from '../../support/resp-client.js'

const byte = String.fromCharCode
/** Shorter than 64 bytes. */
export const text = (bytes: string): string => byte(bytes.length) + bytes

function ziplist(...entries: string[]): string {
  const body = entries.map((entry, i) => byte(i === 0 ? 0 : entries[i - 1].length + 1) + entry)
  const size = 11 + body.join('').length
  return text(
    `${byte(size)}\0\0\0${byte(size - 1 - body.at(-1)!.length)}\0\0\0${byte(body.length)}\0${body.join('')}\xff`,
  )
}

export function rdbFile(records: string, header = 'REDIS0012'): Buffer {
  const file = Buffer.from(`${header}${records}\xff${'\0'.repeat(8)}`, 'latin1')
  putCrc64(file, file.length - 8, file.length - 8)
  return file
}

export function aofFile(...commands: string[]): Buffer {
  return Buffer.concat(commands.map(command => encodeCommand(command.split(' '))))
}

const INTEGERS = ['\xfd', '\xfe\x80', '\xc0\0\x01', '\xf0\0\0\x80', '\xd0\0\0\0\x01', '\xe0\0\0\0\0\0\0\0\x80']

export const OLD_ENCODINGS = [
  `\x01${text('list')}\x02${text('a')}\xc0\xfb`,
  `\x0a${text('ziplist')}${ziplist(text('a'), ...INTEGERS, '\x40\x01b')}`,
  `\x0e${text('quicklist')}\x02${ziplist(text('a'))}${ziplist(text('b'))}`,
  `\x03${text('zset')}\x03${text('a')}${text('1.5')}${text('b')}\xfe${text('c')}\xff`,
  `\x0c${text('zipzset')}${ziplist(text('z'), text('-0'), text('a'), '\xf2', text('b'), text('2.5'))}`,
  `\x09${text('zipmap')}${text('\x02\x01a\x01\x02b..\x01c\x01\0d\xff')}`,
  `\x0d${text('ziphash')}${ziplist(text('a'), '\xf1')}`,
  `\x16${text('candidate')}\x01\x81\0\0\x10\0\0\0\0\0${text('f')}${text('v')}`,
  `\xfd\xff\xff\xff\x7f\xf8\x05\0${text('seconds')}${text('v')}`,
  `\xfd\x01\0\0\0\0${text('expired')}${text('v')}`,
  `\x02${text('empty')}\0`,
].join('')

export const MODULE_KEY = `\x07${text('json')}\x81moduleid\x02\x07\x03four\x04eight...\x05${text('{}')}\0`
export const MODULE_EXTRAS = `\xf7\x81moduleid\x02\x01\0\xf3\x01meta\x02\x05\0\0${text('tagged')}${text('v')}`
