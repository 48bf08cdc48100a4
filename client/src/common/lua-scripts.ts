// The Lua scripts of a layer: one folder of .lua files, read once, run by EVALSHA over a client of ioredis, and loaded
// again when the server has forgotten them.
//
// A file `name.lua` is the script `name`. A file `_part.lua` is no script: the line `-- include _part.lua` of another
// file stands for its text, so that scripts can share functions although each must be whole for the server.
// Parts that all libraries share are included as `../common/_part.lua`.
//
// Invariant: a batch runs in its order. The first batch on a connection carries the SCRIPT LOADs in front of its calls,
// in the same pipeline; only a SCRIPT FLUSH behind our back breaks the order, see runAll.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from 'millrace-shared/usage-error'
import { Connection } from './connection.js'
import type { Argument } from './connection.js'
import type { RedisClient } from './redis-client.js'

/** One call of a script. */
export interface ScriptCall<Name extends string = string> {
  readonly script: Name
  readonly keys: readonly (string | Buffer)[]
  readonly args: readonly Argument[]
  /** The call fails if its reply is lost, even if the client would resend it. */
  readonly atMostOnce?: boolean
}

/** What a call of a batch came to: exactly one of the two. Bulk strings of `reply` are Buffers. */
export type ScriptOutcome =
  | { readonly reply: unknown; readonly error?: undefined }
  | { readonly error: Error; readonly reply?: undefined }

interface Source {
  readonly text: string
  readonly sha1: string
}

const INCLUDE = /^-- include ((?:\.\.\/common\/)?_[a-z0-9_-]+\.lua)$/gm

export class LuaScripts<Name extends string = string> {
  readonly #sources = new Map<string, Source>()
  /** Clients whose server has been given the scripts; a client forgotten here only costs a SCRIPT LOAD more. */
  readonly #loaded = new WeakSet<object>()

  private constructor(files: string[], read: (file: string) => string) {
    for (const file of files.sort()) {
      if (!file.endsWith('.lua') || file.startsWith('_')) continue
      const text = included(read, file)
      this.#sources.set(file.slice(0, -'.lua'.length), { text, sha1: createHash('sha1').update(text).digest('hex') })
    }
  }

  /**
   * Reads all scripts of a folder: `LuaScripts.from<'publish'>(new URL('../../lua/queue/', import.meta.url))`.
   * @throws UsageError when a part that a script includes is missing
   */
  static from<Name extends string = string>(folder: URL | string): LuaScripts<Name> {
    const path = typeof folder === 'string' ? folder : fileURLToPath(folder)
    return new LuaScripts(readdirSync(path), file => readFileSync(join(path, file), 'utf8'))
  }

  /** As from(), with the texts by file name. The build turns each call of from() into this. */
  static of<Name extends string = string>(files: Readonly<Record<string, string>>): LuaScripts<Name> {
    return new LuaScripts(Object.keys(files), file => files[file])
  }

  get names(): readonly Name[] {
    return [...this.#sources.keys()] as Name[]
  }

  /** The whole text as the server gets it, parts included. */
  text(name: Name): string {
    return this.#source(name).text
  }

  sha1(name: Name): string {
    return this.#source(name).sha1
  }

  /** Gives the server all scripts now; otherwise the first call does. */
  async load(client: RedisClient | Connection): Promise<void> {
    const connection = Connection.borrow(client)
    const sources = [...this.#sources.values()]
    const loadOn = (node: Connection): Promise<unknown>[] =>
      node.pipelined(() => sources.map(({ text }) => node.send('SCRIPT', 'LOAD', text)))
    await Promise.all(connection.primaries().flatMap(loadOn))
    this.#loaded.add(connection)
  }

  /** One call. Bulk strings of the reply are Buffers. @throws the server's error, a script's own included */
  async run(
    client: RedisClient | Connection,
    name: Name,
    keys: ScriptCall['keys'],
    args: ScriptCall['args'],
    atMostOnce = false,
  ): Promise<unknown> {
    const connection = Connection.borrow(client)
    const call = { script: name, keys, args, atMostOnce }
    try {
      return await sendCall(connection, 'EVALSHA', this.sha1(name), call)
    } catch (error) {
      if (!isNoScript(error)) throw error
      const [outcome] = await this.#loadAndSend(connection, [call])
      if (outcome.error) throw outcome.error
      return outcome.reply
    }
  }

  /**
   * Many calls in one pipeline, their outcomes in the same order. When the scripts vanished from the server meanwhile,
   * the calls that met nothing are sent again behind the others: calls whose order matters belong into one script.
   * A call whose outcome is a connection error may or may not have run.
   */
  async runAll(client: RedisClient | Connection, calls: readonly ScriptCall<Name>[]): Promise<ScriptOutcome[]> {
    const connection = Connection.borrow(client)
    if (!this.#loaded.has(connection)) return this.#loadAndSend(connection, calls)
    const outcomes = await this.#send(connection, 'EVALSHA', calls)
    const missed = calls.filter((_, i) => isNoScript(outcomes[i].error))
    if (missed.length === 0) return outcomes
    const again = await this.#loadAndSend(connection, missed)
    return outcomes.map(outcome => (isNoScript(outcome.error) ? again.shift()! : outcome))
  }

  async #loadAndSend(connection: Connection, calls: readonly ScriptCall<Name>[]): Promise<ScriptOutcome[]> {
    const loading = outcomeOf(this.load(connection))
    if (connection.isCluster) {
      // A call may be redirected to a node that the client does not know yet, and must not wait for one that is down.
      this.#loaded.add(connection)
      return this.#send(connection, 'EVAL', calls)
    }
    const outcomes = await this.#send(connection, 'EVALSHA', calls)
    const { error } = await loading
    return outcomes.map(outcome => (error && isNoScript(outcome.error) ? { error } : outcome))
  }

  #send(
    connection: Connection,
    command: 'EVAL' | 'EVALSHA',
    calls: readonly ScriptCall<Name>[],
  ): Promise<ScriptOutcome[]> {
    const scripts = calls.map(({ script }) => (command === 'EVAL' ? this.text(script) : this.sha1(script)))
    const replies = connection.pipelined(() => calls.map((call, i) => sendCall(connection, command, scripts[i], call)))
    return Promise.all(replies.map(outcomeOf))
  }

  #source(name: string): Source {
    const source = this.#sources.get(name)
    if (source === undefined) throw new UsageError(`no script is named ${name}; there are ${this.names.join(', ')}`)
    return source
  }
}

function sendCall(
  connection: Connection,
  command: 'EVAL' | 'EVALSHA',
  script: string,
  call: ScriptCall,
): Promise<unknown> {
  const send = (): Promise<unknown> => connection.send(command, script, call.keys.length, call.keys, call.args)
  return call.atMostOnce ? connection.atMostOnce(send) : send()
}

function outcomeOf(request: Promise<unknown>): Promise<ScriptOutcome> {
  return request.then(
    reply => ({ reply }),
    (error: Error) => ({ error }),
  )
}

function isNoScript(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith('NOSCRIPT')
}

function included(read: (file: string) => string, file: string): string {
  return read(file).replace(INCLUDE, (_, part: string) => {
    try {
      return read(part).trimEnd()
    } catch (error) {
      throw new UsageError(`${file} includes ${part}, which cannot be read: ${String(error)}`)
    }
  })
}
