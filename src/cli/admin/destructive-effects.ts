// Picks the journal effects that delete or overwrite something of one key.

import { commandTable } from '../../commands/all-commands.js'
import { STAGED_COMMAND } from '../../commands/server/staged.js'
import { keysOf } from '../../commands/table/table.js'
import type { CommandEntry } from '../../commands/table/table.js'
import { namedKeys } from '../../exec/named-keys.js'
import { quoted } from '../../integrity/finding-text.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request, requestOf } from '../../resp/request.js'
import type { RecordReader } from '../../storage/wal/record-reader.js'

const WORDS_MAX = 10
const WORD_BYTES_MAX = 64
/** Beyond those that their key specifications give away. Most `update`s of a stream are adding and delivering. */
const ALSO = new Set(['xgroup|setid', 'xsetid'])

export interface Effect {
  readonly name: string
  /** The start of the command, for a terminal. */
  readonly command: string
  /** A deletion that came when the key's time had. */
  readonly isExpiry: boolean
}

export class DestructiveEffects {
  readonly #table = commandTable()
  readonly #request = new Request()
  readonly #key: string
  readonly #database: number
  readonly #wantsAll: boolean
  #expireAtMs = Infinity

  /** @param key latin1 @param wantsAll every write to the key counts */
  constructor(key: string, database: number, wantsAll: boolean) {
    this.#key = key
    this.#database = database
    this.#wantsAll = wantsAll
  }

  /** Those of the reader's current record. Records must be shown in their order. */
  *in(reader: RecordReader): Generator<Effect, void, undefined> {
    let previous = ''
    while (reader.nextEffect()) {
      if (parseOne(reader.bytes, reader.from, this.#request, reader.to) !== reader.to) continue
      const request = this.#request.is(0, STAGED_COMMAND) ? withoutStaging(this.#request) : this.#request
      const command = this.#table.lookup(request)
      if (command?.takes(request.argc) !== true) continue
      // A scheduled entry that falls due is added and unscheduled.
      const isDue = command.name === 'xunschedule' && previous === 'xadd' && !this.#wantsAll
      previous = command.name
      if (isDue || !this.#concerns(command, request, reader.database)) continue
      const isExpiry = command.name === 'del' && request.argc === 2 && reader.nowMs >= this.#expireAtMs
      this.#followExpiry(command, request)
      yield { name: command.name, command: commandText(request), isExpiry }
    }
  }

  #concerns(command: CommandEntry, request: Request, database: number): boolean {
    const { name } = command
    if (name === 'flushall') return true
    if (name === 'flushdb') return database === this.#database
    if (name === 'swapdb') return [1, 2].some(i => Number(request.text(i)) === this.#database)
    const keys = namedKeys(command, request, database)
    const isOurs = (i: number): boolean => keys[i].name === this.#key && keys[i].database === this.#database
    if (!keys.some(({ written }, i) => written && isOurs(i))) return false
    if (this.#wantsAll) return true
    if (name === 'xadd') return trims(request)
    if (name === 'xjobset') return request.argc === 3
    if (name === 'mbreplaced') return true
    if (ALSO.has(name) || name === 'move') return isOurs(0)
    const destroys = ({ flags }: (typeof command.spec.keys)[number]): boolean =>
      flags.includes('delete') || (flags.includes('update') && command.spec.group !== 'stream')
    return command.spec.keys.some(
      spec => destroys(spec) && keysOf({ keys: [spec] }, request)?.some(at => request.text(at) === this.#key),
    )
  }

  #followExpiry({ name }: CommandEntry, request: Request): void {
    if (name === 'pexpireat') this.#expireAtMs = Number(request.text(2))
    else if (name === 'set' && request.argc === 5 && request.is(3, 'PXAT')) this.#expireAtMs = Number(request.text(4))
    else if (/^(del|unlink|persist|flush|swapdb|rename|move)/.test(name)) this.#expireAtMs = Infinity
    else if (name === 'set' && !request.is(request.argc - 1, 'KEEPTTL')) this.#expireAtMs = Infinity
  }
}

/** The command that a STAGED effect stands for, with its long arguments empty. */
function withoutStaging(request: Request): Request {
  const from = 2 + 2 * Number(request.text(1))
  return requestOf(Array.from({ length: request.argc - from }, (_, i) => request.bytes(from + i)))
}

/** Whether an XADD has a trim clause before its ID. */
function trims(request: Request): boolean {
  for (let i = 2; i < request.argc && !/^[\d*]/.test(request.text(i)); i++) {
    if (request.is(i, 'MAXLEN') || request.is(i, 'MINID')) return true
    if (request.is(i, 'IDMP')) i += 2
    else if (request.is(i, 'IDMPAUTO')) i++
  }
  return false
}

function commandText(request: Request): string {
  const words = Array.from({ length: Math.min(request.argc, WORDS_MAX) }, (_, i) => {
    const word = request.bytes(i).latin1Slice(0, Math.min(request.lengths[i], WORD_BYTES_MAX))
    const shown = /^[!#-[\]-~]+$/.test(word) ? word : quoted(word)
    return i === 0 ? shown.toUpperCase() : request.lengths[i] > WORD_BYTES_MAX ? `${shown}...` : shown
  })
  return [...words, ...(request.argc > WORDS_MAX ? [`(and ${request.argc - WORDS_MAX} more)`] : [])].join(' ')
}
