// Reads the commands of an append-only file: RESP arrays, and annotation lines that start with '#'.

import { parseOne } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'
import { readExactly } from './file-reader.js'
import { PayloadError } from './payload-error.js'

const WINDOW_BYTES = 256 * 1024
export const COMMAND_BYTES_MAX = 2 ** 31 - 1
export const ARGUMENTS_MAX = 2 ** 24
export const HEADER_BYTES_MAX = 13
const ANNOTATION_BYTES_MAX = 1024
const HASH = 35
const LF = 10

export class AofReader {
  /** The current command, valid until the next one. */
  readonly request = new Request()
  /** Where it starts. After the last command: where the complete ones end. */
  offset: number
  readonly #fd: number
  readonly #size: number
  readonly #window = Buffer.allocUnsafeSlow(WINDOW_BYTES)
  #bytes = Buffer.alloc(0)
  #start = 0
  #next: number

  constructor(fd: number, from: number, size: number) {
    this.#fd = fd
    this.#size = size
    this.offset = this.#next = this.#start = from
  }

  /** False when no complete command is left. @throws PayloadError */
  next(): boolean {
    while ((this.offset = this.#next) < this.#size) {
      if (this.#parse()) return true
      const head = this.#view(this.offset, ANNOTATION_BYTES_MAX)
      if (head[0] !== HASH) return this.#loadCommand()
      const end = head.indexOf(LF)
      if (end < 0 && head.length < ANNOTATION_BYTES_MAX) return false
      if (end < 0) throw malformedCommand()
      this.#next += end + 1
    }
    return false
  }

  #parse(): boolean {
    const end = parseOne(this.#bytes, this.offset - this.#start, this.request)
    if (end >= 0) this.#next = this.#start + end
    return end >= 0
  }

  /** Measures the command first, so that a corrupt length allocates nothing. */
  #loadCommand(): boolean {
    const count = this.#header('*')
    if (count === undefined) return false
    if (count > ARGUMENTS_MAX) throw new PayloadError('command with too many arguments')
    for (let i = 0; i < count; i++) {
      const length = this.#header('$')
      if (length === undefined || (this.#next += length + 2) > this.#size) return false
      if (this.#view(this.#next - 2, 2).latin1Slice() !== '\r\n') throw malformedCommand()
    }
    if (this.#next - this.offset > COMMAND_BYTES_MAX) throw new PayloadError('command of more than 2 GiB')
    this.#view(this.offset, this.#next - this.offset)
    if (!this.#parse()) throw malformedCommand()
    return true
  }

  /** Undefined when the file ends inside it. */
  #header(type: string): number | undefined {
    const text = this.#view(this.#next, HEADER_BYTES_MAX).latin1Slice()
    if (text !== '' && text[0] !== type) throw malformedCommand()
    if (text.length < HEADER_BYTES_MAX && /^.?\d*\r?$/.test(text)) return undefined
    const match = /^.(\d+)\r\n/.exec(text)
    if (match === null) throw malformedCommand()
    this.#next += match[0].length
    return Number(match[1])
  }

  /** Moves the window if necessary. Shorter than `length` only at the end of the file. */
  #view(from: number, length: number): Buffer {
    const to = Math.min(from + length, this.#size)
    if (from < this.#start || to > this.#start + this.#bytes.length) {
      const window = length > WINDOW_BYTES ? Buffer.allocUnsafeSlow(length) : this.#window
      this.#bytes = window.subarray(0, Math.min(window.length, this.#size - from))
      readExactly(this.#fd, this.#bytes, (this.#start = from))
    }
    return this.#bytes.subarray(from - this.#start, to - this.#start)
  }
}

export function malformedCommand(): PayloadError {
  return new PayloadError('expected a command in RESP')
}
