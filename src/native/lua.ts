// The Lua interpreter of native/src/lua/.
//
// Data crosses as RESP in two shared buffers: `wire` carries a script's requests and finally its result, and `reply`
// carries the answers. The interpreter never calls TypeScript. Its resume() returns when it needs a service or has
// finished, with a message in the shared control block, and is called again with the answer.

import { ReplyError } from '../base/errors.js'
import { addon } from './addon.js'

/** These numbers, and those of Op, CONTROL and Verdict, repeat native/src/lua/lua_control_block.h. */
export const Service = {
  Command: 0,
  Sha1: 1,
  Log: 2,
  Protocol: 3,
  AclCheck: 4,
  Register: 5,
  Busy: 6,
  GrowWire: 7,
  Slow: 8,
  Done: 9,
  Failed: 10,
} as const
const Op = {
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
const INDEXED_ARGUMENTS_MAX = 128
/** In 32-bit words. */
const CONTROL = {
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
  LENGTHS: 13 + INDEXED_ARGUMENTS_MAX,
  INTERN_IDS: 13 + 2 * INDEXED_ARGUMENTS_MAX,
  KNOWN: 13 + 2.5 * INDEXED_ARGUMENTS_MAX,
} as const
const INTERNED_MAX = 1024

/** Answers to Service.Busy. */
export const Verdict = { Continue: 0, Kill: 1, TimeOut: 2 } as const

/** An answer to Service.Command that ends the script, which cannot catch that. */
export const ABORT = -1

type Resume = (buffer?: Buffer) => void

/** The addon's part. It keeps the addresses of all buffers, not the buffers. */
export interface LuaAddon {
  luaOpen(control: Buffer, reply: Buffer, bytesMax: number, deprecated: boolean, version: number): Resume | undefined
  luaStopWatchdog(resume: Resume): void
}

/**
 * Answers a request of the running script: an RESP array in wire[0, used). Returns how many bytes of the reply lie in
 * `reply`, or a Buffer with all of it when it did not fit; for Service.Busy a Verdict. What it throws is an internal
 * error to the script.
 */
export type Serve = (service: number, used: number) => number | Buffer

/** Locates the arguments of the present call. A call with more than it has room for must be parsed instead. */
export interface ArgumentIndex {
  /** Where they lie on the wire. */
  readonly starts: Uint32Array
  readonly lengths: Uint32Array
  /** See InternTable. */
  readonly internIds: Uint16Array
  readonly internKnown: Uint8Array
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
  readonly argumentIndex: ArgumentIndex
  readonly #control: Uint32Array
  readonly #times: Float32Array
  readonly #resume: Resume
  readonly #serve: Serve
  /** The buffer of the last run, unless it is large: the addon still has its address, and this keeps it alive. */
  #input: Buffer | undefined = undefined
  /** Where scripts have finalizers, one may ask for something while a long reply is still being read. */
  readonly #longReplies: Buffer[] | undefined
  #isRunning = false

  /**
   * Undefined when there is no memory for an interpreter.
   * @param deprecated whether scripts have getfenv, setfenv and newproxy
   * @param version redis.REDIS_VERSION_NUM
   */
  static open(serve: Serve, bytesMax: number, deprecated = false, version = 0): LuaState | undefined {
    const control = new Uint32Array(CONTROL.KNOWN + INTERNED_MAX / Uint32Array.BYTES_PER_ELEMENT)
    const reply = Buffer.allocUnsafeSlow(REPLY_BYTES)
    const resume = addon.luaOpen(Buffer.from(control.buffer), reply, bytesMax, deprecated, version)
    return resume === undefined ? undefined : new LuaState(resume, control, reply, serve, deprecated)
  }

  private constructor(resume: Resume, control: Uint32Array, reply: Buffer, serve: Serve, deprecated: boolean) {
    this.#resume = resume
    this.#control = control
    this.#times = new Float32Array(control.buffer)
    const bytesAt = (word: number): number => word * control.BYTES_PER_ELEMENT
    this.argumentIndex = {
      starts: control.subarray(CONTROL.STARTS, CONTROL.LENGTHS),
      lengths: control.subarray(CONTROL.LENGTHS, CONTROL.INTERN_IDS),
      internIds: new Uint16Array(control.buffer, bytesAt(CONTROL.INTERN_IDS), INDEXED_ARGUMENTS_MAX),
      internKnown: new Uint8Array(control.buffer, bytesAt(CONTROL.KNOWN)),
    }
    this.slowUs = Infinity
    this.reply = reply
    this.#serve = serve
    this.#longReplies = deprecated ? [] : undefined
    this.#perform(Op.Wire, this.wire)
  }

  /** Compiles a script or a library; returns its reference or the compiler's message. */
  compile(source: Buffer, kind: 'script' | 'library'): number | string {
    this.#prepare(0, kind === 'library' ? FLAG.LIBRARY : 0, 0)
    const control = this.#control
    return this.#perform(Op.Compile, source)
      ? control[CONTROL.REFERENCE]
      : this.wire.latin1Slice(0, control[CONTROL.NUMBER])
  }

  /** Runs a library's code, once; undefined when all went well. @param thresholdMs for this run */
  load(reference: number, thresholdMs: number): LuaFailure | undefined {
    this.#prepare(reference, FLAG.LIBRARY, thresholdMs)
    return this.#perform(Op.Load, undefined) ? undefined : this.#failure()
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
    const control = this.#control
    control[CONTROL.FROM] = from
    control[CONTROL.TO] = to
    control[CONTROL.SKIP] = skip
    control[CONTROL.KEYS] = keys
    const isKnown = buffer === this.#input
    if (!isKnown) this.#input = buffer.length <= INPUT_BYTES_KEPT_MAX ? buffer : undefined
    return this.#perform(Op.Run, isKnown ? undefined : buffer) ? control[CONTROL.NUMBER] : this.#failure()
  }

  /** Of the call that is served. */
  get argc(): number {
    return this.#control[CONTROL.ARGC]
  }

  /** Microseconds that the last answer took; known from the next request or the end of the run on. */
  get commandUs(): number {
    return this.#times[CONTROL.COMMAND_US]
  }

  /** A command that takes so many microseconds is followed by Service.Slow, while it still lies on the wire. */
  set slowUs(us: number) {
    this.#times[CONTROL.SLOW_US] = us
  }

  /** True only if no call of the function can change what a later one sees in Lua. */
  isStateless(reference: number): boolean {
    this.#prepare(reference, 0, 0)
    return this.#perform(Op.Inspect, undefined)
  }

  drop(reference: number): void {
    this.#prepare(reference, 0, 0)
    this.#perform(Op.Drop, undefined)
  }

  /** Releases the watchdog's thread and signal handler. No script may run afterwards. */
  close(): void {
    addon.luaStopWatchdog(this.#resume)
  }

  /** Bytes that Lua holds. */
  get bytes(): number {
    return this.#control[CONTROL.MEMORY_BYTES]
  }

  /** Runs a full garbage collection. */
  collect(): void {
    this.#prepare(0, 0, 0)
    this.#perform(Op.Collect, undefined)
    this.shrink()
  }

  /** Call it once a result has been taken from the wire. Frees the buffers that a large value needed. */
  shrink(): void {
    if (this.#longReplies !== undefined) this.#longReplies.length = 0
    if (this.wire.length <= WIRE_BYTES_KEPT_MAX) return
    this.wire = Buffer.allocUnsafeSlow(WIRE_BYTES)
    this.#perform(Op.Wire, this.wire)
  }

  /** @throws ReplyError in the middle of a script, which can ask for that only where it may call every command */
  #prepare(reference: number, flags: number, thresholdMs: number): void {
    if (this.#isRunning) throw new ReplyError('ERR a script cannot load or remove others')
    const control = this.#control
    control[CONTROL.REFERENCE] = reference
    control[CONTROL.FLAGS] = flags
    control[CONTROL.THRESHOLD_MS] = thresholdMs < WORD_MAX ? thresholdMs : WORD_MAX
  }

  /**
   * Starts an operation and serves its requests until it ends; returns whether it succeeded. This and #answer are
   * closures so that V8 specializes them for the address and length of the control block.
   */
  readonly #perform = (operation: number, buffer: Buffer | undefined): boolean => {
    const control = this.#control
    const resume = this.#resume
    this.#isRunning = true
    control[CONTROL.MESSAGE] = operation
    for (let given = buffer; ; given = this.#answer()) {
      if (given === undefined) resume()
      else resume(given)
      if (control[CONTROL.MESSAGE] >= Service.Done) break
    }
    this.#isRunning = false
    return control[CONTROL.MESSAGE] === Service.Done
  }

  /** Serves the request in the control block; returns the Buffer that goes with it. */
  readonly #answer = (): Buffer | undefined => {
    const control = this.#control
    const service = control[CONTROL.MESSAGE]
    try {
      if (service === Service.GrowWire) return this.#growWire(control[CONTROL.NUMBER])
      const answer = this.#serve(service, control[CONTROL.NUMBER])
      control[CONTROL.MESSAGE] = answer === ABORT ? Op.Abort : Op.Answer
      control[CONTROL.NUMBER] = typeof answer === 'number' ? answer : answer.length
      if (typeof answer === 'number') return undefined
      this.#longReplies?.push(answer)
      return answer
    } catch {
      // The interpreter is suspended in a call, and must be allowed to finish it.
      control[CONTROL.MESSAGE] = Op.Refuse
      return undefined
    }
  }

  #growWire(bytes: number): Buffer {
    const wider = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(bytes)))
    this.wire.copy(wider)
    this.#control[CONTROL.MESSAGE] = Op.Wire
    return (this.wire = wider)
  }

  #failure(): LuaFailure {
    const lines = this.wire.latin1Slice(0, this.#control[CONTROL.NUMBER])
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
