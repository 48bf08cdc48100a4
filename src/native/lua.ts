// The Lua interpreter of native/src/lua_*.cc.
//
// Everything crosses as RESP in two shared buffers: `wire` carries what a script asks for, and its result at the end;
// `reply` what it was answered. The interpreter never calls: the door returns when it wants something or has finished,
// with what that is on a shared board, and is called again with the answer.

import { ReplyError } from '../base/errors.js'
import { addon } from './addon.js'

/** What a script asks for; the same numbers, and those of Order and BOARD, stand in native/src/lua_board.h. */
export const Service = {
  Command: 0,
  Sha1: 1,
  Log: 2,
  Protocol: 3,
  AclCheck: 4,
  Register: 5,
  Busy: 6,
  Room: 7,
  Slow: 8,
  Done: 9,
  Failed: 10,
} as const
const Order = {
  Answer: 0,
  Run: 1,
  Compile: 2,
  Load: 3,
  Drop: 4,
  Collect: 5,
  Wire: 6,
  Refuse: 7,
  Abort: 8,
  Inspect: 9,
} as const
const FLAG = { LIBRARY: 1, RESP3: 2 } as const
const PLACES_MAX = 128
/** In 32-bit words. */
const BOARD = {
  MESSAGE: 0,
  NUMBER: 1,
  REFERENCE: 2,
  FLAGS: 3,
  FROM: 4,
  TO: 5,
  SKIP: 6,
  KEYS: 7,
  THRESHOLD_MS: 8,
  MEMORY_BYTES: 9,
  COMMAND_US: 10,
  SLOW_US: 11,
  ARGC: 12,
  STARTS: 13,
  LENGTHS: 13 + PLACES_MAX,
  ATOMS: 13 + 2 * PLACES_MAX,
  KNOWN: 13 + 2.5 * PLACES_MAX,
} as const
const ATOMS = 1024

/** Answers to Service.Busy. */
export const Verdict = { GoOn: 0, Kill: 1, TimeOut: 2 } as const

/** An answer to Service.Command that ends the script, which cannot catch that. */
export const ABORT = -1

type Door = (buffer?: Buffer) => void

/** The addon's part. It keeps the addresses of all buffers, not the buffers. */
export interface LuaAddon {
  luaOpen(board: Buffer, reply: Buffer, bytesMax: number, deprecated: boolean, version: number): Door | undefined
  luaStopWatchdog(door: Door): void
}

/**
 * Answers a request of the running script: an RESP array in wire[0, used). Returns how many bytes of the reply lie in
 * `reply`, or a Buffer with all of it when it did not fit; for Service.Busy a Verdict. What it throws is an internal
 * error to the script.
 */
export type Serve = (service: number, used: number) => number | Buffer

/** Of the call that is served, unless it has more arguments than these have room for: then it must be parsed. */
export interface ArgumentPlaces {
  /** Where they lie on the wire. */
  readonly starts: Uint32Array
  readonly lengths: Uint32Array
  /** Their numbers, and which of all numbers have been made: see resp/atoms. */
  readonly atoms: Uint16Array
  readonly knownAtoms: Uint8Array
}

/** Room for replies; longer ones cross in a Buffer of their own. */
const REPLY_BYTES = 64 * 1024
const WIRE_BYTES = 64 * 1024
/** A wire above this is given up after the script that needed it. */
const WIRE_BYTES_KEPT_MAX = 4 * 1024 * 1024
const INPUT_BYTES_KEPT_MAX = 64 * 1024
const WORD_MAX = 2 ** 32 - 1

export interface LuaFailure {
  /** With its code: 'ERR …'. */
  readonly text: string
  /** '@user_script:3', or '' when the place is not known. */
  readonly place: string
  /** The text is an error reply that was counted when it was made. */
  readonly counted: boolean
  /** The script returned it as its result; otherwise it was raised. */
  readonly returned: boolean
}

export class LuaState {
  wire: Buffer = Buffer.allocUnsafeSlow(WIRE_BYTES)
  readonly reply: Buffer
  /** Milliseconds after which Service.Busy is asked for again and again; 0 for never. */
  thresholdMs = 0
  readonly places: ArgumentPlaces
  readonly #board: Uint32Array
  readonly #times: Float32Array
  readonly #door: Door
  readonly #serve: Serve
  /** The buffer of the last run, unless it is large: the addon still has its address, and this keeps it alive. */
  #input: Buffer | undefined = undefined
  /** Where scripts have finalizers, one may ask for something while a long reply is still being read. */
  readonly #longReplies: Buffer[] | undefined
  #isAtWork = false

  /**
   * Undefined when there is no memory for an interpreter.
   * @param deprecated whether scripts have getfenv, setfenv and newproxy
   * @param version redis.REDIS_VERSION_NUM
   */
  static open(serve: Serve, bytesMax: number, deprecated = false, version = 0): LuaState | undefined {
    const board = new Uint32Array(BOARD.KNOWN + ATOMS / Uint32Array.BYTES_PER_ELEMENT)
    const reply = Buffer.allocUnsafeSlow(REPLY_BYTES)
    const door = addon.luaOpen(Buffer.from(board.buffer), reply, bytesMax, deprecated, version)
    return door === undefined ? undefined : new LuaState(door, board, reply, serve, deprecated)
  }

  private constructor(door: Door, board: Uint32Array, reply: Buffer, serve: Serve, deprecated: boolean) {
    this.#door = door
    this.#board = board
    this.#times = new Float32Array(board.buffer)
    const bytesAt = (word: number) => word * board.BYTES_PER_ELEMENT
    this.places = {
      starts: board.subarray(BOARD.STARTS, BOARD.LENGTHS),
      lengths: board.subarray(BOARD.LENGTHS, BOARD.ATOMS),
      atoms: new Uint16Array(board.buffer, bytesAt(BOARD.ATOMS), PLACES_MAX),
      knownAtoms: new Uint8Array(board.buffer, bytesAt(BOARD.KNOWN)),
    }
    this.slowUs = Infinity
    this.reply = reply
    this.#serve = serve
    this.#longReplies = deprecated ? [] : undefined
    this.#order(Order.Wire, this.wire)
  }

  /** Compiles a script or a library; returns its reference or the compiler's message. */
  compile(source: Buffer, kind: 'script' | 'library'): number | string {
    this.#prepare(0, kind === 'library' ? FLAG.LIBRARY : 0, 0)
    const board = this.#board
    return this.#order(Order.Compile, source) ? board[BOARD.REFERENCE] : this.wire.latin1Slice(0, board[BOARD.NUMBER])
  }

  /** Runs a library's code, once; undefined when all went well. @param thresholdMs for this run */
  load(reference: number, thresholdMs: number): LuaFailure | undefined {
    this.#prepare(reference, FLAG.LIBRARY, thresholdMs)
    return this.#order(Order.Load, undefined) ? undefined : this.#failure()
  }

  /**
   * Runs a script (KEYS and ARGV) or a function (its two arguments) with the arguments behind the first `skip` of the
   * RESP array buffer[from, to), the first `keys` of them keys. Returns how many bytes of the reply lie in `wire`.
   */
  run(
    reference: number,
    kind: 'script' | 'function',
    buffer: Buffer,
    from: number,
    to: number,
    skip: number,
    keys: number,
    protocol: number,
  ): number | LuaFailure {
    const flags = (kind === 'function' ? FLAG.LIBRARY : 0) | (protocol === 3 ? FLAG.RESP3 : 0)
    this.#prepare(reference, flags, this.thresholdMs)
    const board = this.#board
    board[BOARD.FROM] = from
    board[BOARD.TO] = to
    board[BOARD.SKIP] = skip
    board[BOARD.KEYS] = keys
    const isKnown = buffer === this.#input
    if (!isKnown) this.#input = buffer.length <= INPUT_BYTES_KEPT_MAX ? buffer : undefined
    return this.#order(Order.Run, isKnown ? undefined : buffer) ? board[BOARD.NUMBER] : this.#failure()
  }

  /** Of the call that is served. */
  get argc(): number {
    return this.#board[BOARD.ARGC]
  }

  /** Microseconds that the last answer took; known from the next request or the end of the run on. */
  get commandUs(): number {
    return this.#times[BOARD.COMMAND_US]
  }

  /** A command that takes so many microseconds is followed by Service.Slow, while it still lies on the wire. */
  set slowUs(us: number) {
    this.#times[BOARD.SLOW_US] = us
  }

  /** True only if no call of the function can change what a later one sees in Lua. */
  isStateless(reference: number): boolean {
    this.#prepare(reference, 0, 0)
    return this.#order(Order.Inspect, undefined)
  }

  drop(reference: number): void {
    this.#prepare(reference, 0, 0)
    this.#order(Order.Drop, undefined)
  }

  /** Releases the watchdog's thread and signal handler. No script may run afterwards. */
  close(): void {
    addon.luaStopWatchdog(this.#door)
  }

  /** Bytes that Lua holds. */
  get bytes(): number {
    return this.#board[BOARD.MEMORY_BYTES]
  }

  /** Gives back what nobody needs any more. */
  collect(): void {
    this.#prepare(0, 0, 0)
    this.#order(Order.Collect, undefined)
    this.tidy()
  }

  /** When a result has been taken from the wire: gives up what one large value made large. */
  tidy(): void {
    if (this.#longReplies !== undefined) this.#longReplies.length = 0
    if (this.wire.length <= WIRE_BYTES_KEPT_MAX) return
    this.wire = Buffer.allocUnsafeSlow(WIRE_BYTES)
    this.#order(Order.Wire, this.wire)
  }

  /** @throws ReplyError in the middle of a script, which can ask for that only where it may call every command */
  #prepare(reference: number, flags: number, thresholdMs: number): void {
    if (this.#isAtWork) throw new ReplyError('ERR a script cannot load or remove others')
    const board = this.#board
    board[BOARD.REFERENCE] = reference
    board[BOARD.FLAGS] = flags
    board[BOARD.THRESHOLD_MS] = thresholdMs < WORD_MAX ? thresholdMs : WORD_MAX
  }

  /**
   * Gives the order and answers what is asked until it is carried out; whether that went well. A closure, like the
   * next: V8 compiles those for their own object, and then knows where the board lies and how long it is.
   */
  readonly #order = (order: number, buffer: Buffer | undefined): boolean => {
    const board = this.#board
    const door = this.#door
    this.#isAtWork = true
    board[BOARD.MESSAGE] = order
    for (let given = buffer; ; given = this.#answer()) {
      if (given === undefined) door()
      else door(given)
      if (board[BOARD.MESSAGE] >= Service.Done) break
    }
    this.#isAtWork = false
    return board[BOARD.MESSAGE] === Service.Done
  }

  /** Writes the answer to what stands on the board; returns the Buffer that goes with it. */
  readonly #answer = (): Buffer | undefined => {
    const board = this.#board
    const service = board[BOARD.MESSAGE]
    try {
      if (service === Service.Room) return this.#widenWire(board[BOARD.NUMBER])
      const answer = this.#serve(service, board[BOARD.NUMBER])
      board[BOARD.MESSAGE] = answer === ABORT ? Order.Abort : Order.Answer
      board[BOARD.NUMBER] = typeof answer === 'number' ? answer : answer.length
      if (typeof answer === 'number') return undefined
      this.#longReplies?.push(answer)
      return answer
    } catch {
      // The interpreter stands in the middle of a call, and must get to its end.
      board[BOARD.MESSAGE] = Order.Refuse
      return undefined
    }
  }

  #widenWire(bytes: number): Buffer {
    const wider = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(bytes)))
    this.wire.copy(wider)
    this.#board[BOARD.MESSAGE] = Order.Wire
    return (this.wire = wider)
  }

  #failure(): LuaFailure {
    const lines = this.wire.latin1Slice(0, this.#board[BOARD.NUMBER])
    const counted = lines.lastIndexOf('\n')
    const place = lines.lastIndexOf('\n', counted - 1)
    const kind = lines.slice(counted + 1)
    return {
      text: lines.slice(0, place),
      place: lines.slice(place + 1, counted),
      counted: kind === kind.toUpperCase(),
      returned: kind.toLowerCase() === 'r',
    }
  }
}
