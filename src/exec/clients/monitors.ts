// MONITOR: clients that are shown every command that was run, as a line of time, database, address and quoted
// arguments. What administers the server, and what a row calls secret, is not shown.

import type { Clock } from 'millrace-shared/clock'
import { buffersMayGrow } from '../../base/working-memory.js'
import { Flag, REDACTED } from '../../commands/table/spec.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { Request } from '../../resp/request.js'
import type { ClientSession } from './session.js'

const OK_BYTES = 5
const CHUNK_BYTES = 1024 * 1024

export class Monitors {
  /** Of the sessions; each command asks, and a Set's lies three references away. */
  size = 0
  readonly #sessions = new Set<ClientSession>()
  /** Those whose '+OK' nothing stands before, until a line is to follow it. */
  readonly #fresh = new Set<ClientSession>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Before its '+OK' is written. */
  add(session: ClientSession): void {
    session.monitoring = true
    if (session.outputIsEmpty) this.#fresh.add(session)
    this.size = this.#sessions.add(session).size
  }

  remove(session: ClientSession): void {
    session.monitoring = false
    this.#fresh.delete(session)
    this.#sessions.delete(session)
    this.size = this.#sessions.size
  }

  /** Before a command is run: a script stands in front of what it calls. */
  before(session: ClientSession, command: CommandEntry, request: Request): void {
    if ((command.flags & Flag.SkipMonitor) !== 0) this.#feed(session, command, request)
  }

  /** After a command was run, so that SELECT shows the database it chose, and EXEC stands behind what it ran. */
  after(session: ClientSession, command: CommandEntry, request: Request): void {
    // What it holds now is an answer to something else.
    if (this.#fresh.size > 0 && command.name !== 'monitor') this.#fresh.delete(session)
    if ((command.flags & (Flag.Admin | Flag.SkipMonitor)) === 0) this.#feed(session, command, request)
  }

  #feed(session: ClientSession, command: CommandEntry, request: Request): void {
    const us = this.#clock.nowUs()
    const time = `${Math.floor(us / 1e6)}.${String(us % 1e6).padStart(6, '0')}`
    const from = session.transport.unix ? `unix:${session.address.replace(/:0$/, '')}` : session.address
    const bytes = encodeLine(
      `+${time} [${session.databaseIndex} ${from}]`,
      request,
      new Set(command.spec.secrets?.(request)),
    )
    if (this.#fresh.size > 0) this.#sendFresh()
    for (const monitor of this.#sessions) monitor.push(bytes)
  }

  /**
   * Clients take what comes with their '+OK' for replies: where others are served in the same turn, it leaves before
   * their lines.
   */
  #sendFresh(): void {
    for (const monitor of this.#fresh) if (monitor.reply.position === OK_BYTES) monitor.sendNow()
    this.#fresh.clear()
  }
}

/** In chunks, since an escaped command can be longer than any string. Cut short with "..." when memory runs low. */
function encodeLine(head: string, request: Request, secrets: ReadonlySet<number>): Buffer[] {
  const chunks: Buffer[] = []
  let chunkBytes = 0
  let text = head
  for (let i = 0; i < request.argc; i++) {
    const argument = secrets.has(i) ? Buffer.from(REDACTED) : request.bytes(i)
    text += ' "'
    for (let at = 0; at <= argument.length; at += CHUNK_BYTES) {
      text += escaped(argument.toString('latin1', at, at + CHUNK_BYTES))
      if (text.length < CHUNK_BYTES) continue
      chunks.push(Buffer.from(text, 'latin1'))
      chunkBytes += text.length
      text = ''
      if (!buffersMayGrow(chunkBytes)) return [...chunks, Buffer.from('..."\r\n')]
    }
    text += '"'
  }
  chunks.push(Buffer.from(`${text}\r\n`, 'latin1'))
  return chunks
}

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
}

function escaped(text: string): string {
  return text.replace(/[^ !#-[\]-~]/g, c => ESCAPES[c] ?? `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`)
}
