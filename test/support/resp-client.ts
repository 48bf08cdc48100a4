// A raw RESP client for tests: sends bytes or commands and returns the exact bytes of each reply, unparsed, so that
// replies of two servers can be compared to the byte. Reads RESP2 and RESP3.

import { connect, type Socket } from 'node:net'

export interface ConnectOptions {
  readonly host?: string
  /** A Unix socket's path; then the port is ignored. */
  readonly path?: string
}

interface Waiter {
  /** Receives one reply, which lies in bytes[from, to) until the call returns. True once it wants no more. */
  take(bytes: Buffer, from: number, to: number): boolean
  reject(error: Error): void
}

/** How far a reply has been scanned: `open` values remain from `at` on. */
interface Scan {
  at: number
  open: number
}

/** From this many lines on, they are a bulk load, which the server parses much faster as arrays. */
const BULK_LINES = 100
const UNQUOTED = /^[!#-&(-~][ !#-&(-~]*$/

export class RespClient {
  /** Grows by doubling, so that large replies do not cost the square of their length. */
  #room: Buffer = EMPTY
  /** The part of #room up to the last byte received. What was not asked for yet begins at #at. */
  #received: Buffer = EMPTY
  #at = 0
  readonly #scan: Scan = { at: 0, open: 1 }
  #ended = false
  #waiting: Waiter[] = []
  #closeWaiting: (() => void)[] = []

  constructor(readonly socket: Socket) {
    socket.on('data', bytes => {
      this.#append(bytes)
      this.#serve()
    })
    socket.on('error', () => undefined) // 'close' follows and tells the waiting
    socket.on('end', () => this.#end())
    socket.on('close', () => this.#end())
  }

  static connect(port: number, options: ConnectOptions = {}): Promise<RespClient> {
    return new Promise((resolve, reject) => {
      const socket = options.path ? connect(options.path) : connect(port, options.host ?? '127.0.0.1')
      socket.setNoDelay(true)
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.removeListener('error', reject)
        resolve(new RespClient(socket))
      })
    })
  }

  /** Sends bytes as they are; strings are latin1. */
  send(bytes: Buffer | string): void {
    this.socket.write(typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes)
  }

  /** The exact bytes of the next complete reply. Rejects when the connection ends first. */
  reply(): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const take: Waiter['take'] = (bytes, from, to) => {
        resolve(Buffer.from(bytes.subarray(from, to)))
        return true
      }
      this.#waiting.push({ take, reject })
      this.#serve()
    })
  }

  /** Sends one command and returns its reply's exact bytes. */
  command(...args: readonly (Buffer | string | number)[]): Promise<Buffer> {
    this.send(encodeCommand(args))
    return this.reply()
  }

  /** As command(), as latin1 text. */
  async text(...args: readonly (Buffer | string | number)[]): Promise<string> {
    return (await this.command(...args)).toString('latin1')
  }

  /** Resolves when the server has ended the connection, with everything received and not yet asked for. */
  async closed(): Promise<Buffer> {
    if (!this.#ended) await new Promise<void>(resolve => this.#closeWaiting.push(resolve))
    return this.#received.subarray(this.#at)
  }

  get ended(): boolean {
    return this.#ended
  }

  /** Sends commands, written as inline commands are, in one write; their replies as latin1. */
  lines(commands: readonly string[]): Promise<string[]> {
    if (commands.length === 0) return Promise.resolve([])
    const asArray = (line: string): boolean => commands.length >= BULK_LINES && UNQUOTED.test(line)
    this.send(commands.map(line => (asArray(line) ? encodeText(line.match(/[^ ]+/g)!) : `${line}\r\n`)).join(''))
    const { length } = commands
    return new Promise((resolve, reject) => {
      const replies: string[] = []
      const take: Waiter['take'] = (bytes, from, to) => {
        if (replies.push(bytes.toString('latin1', from, to)) < length) return false
        resolve(replies)
        return true
      }
      this.#waiting.push({ take, reject })
      this.#serve()
    })
  }

  close(): void {
    this.socket.destroy()
  }

  #append(bytes: Buffer): void {
    let end = this.#received.length
    if (end === this.#at || end + bytes.length > this.#room.length) {
      const kept = this.#received.subarray(this.#at)
      this.#room = kept.length === 0 ? bytes : Buffer.allocUnsafeSlow(2 * (kept.length + bytes.length))
      end = kept.copy(this.#room)
      this.#scan.at -= this.#at
      this.#at = 0
    }
    if (this.#room !== bytes) bytes.copy(this.#room, end)
    this.#received = this.#room.subarray(0, end + bytes.length)
  }

  #serve(): void {
    // One splice at the end: shift() copies a long array each time.
    let served = 0
    while (served < this.#waiting.length && scanReply(this.#received, this.#scan)) {
      if (this.#waiting[served].take(this.#received, this.#at, this.#scan.at)) served++
      this.#at = this.#scan.at
      this.#scan.open = 1
    }
    if (served > 0) this.#waiting.splice(0, served)
    if (this.#ended) for (const { reject } of this.#waiting.splice(0)) reject(new Error('connection closed'))
  }

  #end(): void {
    this.#ended = true
    this.#serve()
    for (const resolve of this.#closeWaiting.splice(0)) resolve()
  }
}

/** A command as a RESP array; strings are latin1. */
export function encodeCommand(args: readonly (Buffer | string | number)[]): Buffer {
  if (!args.some(arg => Buffer.isBuffer(arg))) return Buffer.from(encodeText(args.map(String)), 'latin1')
  const pieces: Buffer[] = [Buffer.from(`*${args.length}\r\n`)]
  for (const arg of args) {
    const bytes = Buffer.isBuffer(arg) ? arg : Buffer.from(String(arg), 'latin1')
    pieces.push(Buffer.from(`$${bytes.length}\r\n`), bytes, CRLF)
  }
  return Buffer.concat(pieces)
}

function encodeText(words: readonly string[]): string {
  let text = `*${words.length}\r\n`
  for (const word of words) text += `$${word.length}\r\n${word}\r\n`
  return text
}

/** Where the reply (RESP2 or RESP3) that starts at `at` ends, or -1 when it is not complete. */
export function replyEnd(bytes: Buffer, at: number): number {
  const scan = { at, open: 1 }
  return scanReply(bytes, scan) ? scan.at : -1
}

/** Passes over complete values. True at the end of the reply; otherwise it can go on when there are more bytes. */
function scanReply(bytes: Buffer, scan: Scan): boolean {
  while (scan.open > 0) {
    const { at } = scan
    let line = at
    while (line < bytes.length && (bytes[line] !== 13 || bytes[line + 1] !== 10)) line++
    if (line >= bytes.length) return false
    const kind = String.fromCharCode(bytes[at])
    let end = line + 2
    if ('$=!'.includes(kind)) {
      if (bytes[at + 1] !== 45) end += countIn(bytes, at + 1, line) + 2
      if (end > bytes.length) return false
    } else if ('*~>'.includes(kind)) scan.open += bytes[at + 1] === 45 ? 0 : countIn(bytes, at + 1, line)
    else if (kind === '%') scan.open += 2 * countIn(bytes, at + 1, line)
    // An attribute comes before the value that it belongs to.
    else if (kind === '|') scan.open += 2 * countIn(bytes, at + 1, line) + 1
    else if (!'+-:_,#('.includes(kind)) throw new Error(`not RESP: ${bytes.toString('latin1', at, at + 40)}`)
    scan.at = end
    scan.open--
  }
  return true
}

function countIn(bytes: Buffer, from: number, to: number): number {
  let count = 0
  for (let at = from; at < to; at++) count = count * 10 + bytes[at] - 48
  return count
}

const CRLF = Buffer.from('\r\n')
const EMPTY = Buffer.alloc(0)
