// The Lua scripts of a layer: one folder of .lua files, read once, run by EVALSHA over a client of ioredis, and loaded
// again when the server has forgotten them.
//
// A file `name.lua` is the script `name`. A file `_part.lua` is no script: the line `-- include _part.lua` of another
// file stands for its text, so that scripts can share functions although each must be whole for the server.
// Parts that all libraries share are included as `../client/_part.lua`.
//
// Invariant: a batch runs in its order. The first batch on a connection carries the SCRIPT LOADs in front of its calls,
// in the same pipeline; only a SCRIPT FLUSH behind our back breaks the order, see runAll.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from '../../base/errors.js'
import { Connection } from './connection.js'
import type { RedisClient } from './redis-client.js'

export type ScriptArgument = string | Buffer | number

/** One call of a script. */
export interface ScriptCall<Name extends string = string> {
  readonly script: Name
  readonly keys: readonly (string | Buffer)[]
  readonly args: readonly ScriptArgument[]
}

/** What a call of a batch came to: exactly one of the two. Bulk strings of `reply` are Buffers. */
export type ScriptOutcome =
  | { readonly reply: unknown; readonly error?: undefined }
  | { readonly error: Error; readonly reply?: undefined }

interface Source {
  readonly text: string
  readonly sha1: string
}

const INCLUDE = /^-- include ((?:\.\.\/client\/)?_[a-z0-9_-]+\.lua)$/gm

export class LuaScripts<Name extends string = string> {
  readonly #sources: ReadonlyMap<string, Source>
  /** Clients whose server has been given the scripts; a client forgotten here only costs a SCRIPT LOAD more. */
  readonly #loaded = new WeakSet<object>()

  private constructor(sources: ReadonlyMap<string, Source>) {
    this.#sources = sources
  }

  /**
   * Reads all scripts of a folder: `LuaScripts.from<'publish'>(new URL('../../../lua/queue/', import.meta.url))`,
   * a path that is right from src/ and from dist/.
   * @throws UsageError when a part that a script includes is missing
   */
  static from<Name extends string = string>(folder: URL | string): LuaScripts<Name> {
    const path = typeof folder === 'string' ? folder : fileURLToPath(folder)
    return LuaScripts.#assemble(readdirSync(path), file => readFileSync(join(path, file), 'utf8'))
  }

  /** As from(), with the texts by file name. scripts/inline-lua.mjs turns each call of from() into this. */
  static of<Name extends string = string>(files: Readonly<Record<string, string>>): LuaScripts<Name> {
    return LuaScripts.#assemble(Object.keys(files), file => files[file])
  }

  static #assemble<Name extends string>(files: string[], read: (file: string) => string): LuaScripts<Name> {
    const sources = new Map<string, Source>()
    for (const file of files.sort()) {
      if (!file.endsWith('.lua') || file.startsWith('_')) continue
      const text = included(read, file)
      sources.set(file.slice(0, -'.lua'.length), { text, sha1: createHash('sha1').update(text).digest('hex') })
    }
    return new LuaScripts<Name>(sources)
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
  ): Promise<unknown> {
    const connection = Connection.borrow(client)
    try {
      return await connection.send('EVALSHA', this.sha1(name), keys.length, keys, args)
    } catch (error) {
      if (!isNoScript(error)) throw error
      const [outcome] = await this.#loadAndSend(connection, [{ script: name, keys, args }])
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
    const missed = calls.map((_, i) => i).filter(i => isNoScript(outcomes[i].error))
    if (missed.length === 0) return outcomes
    const again = await this.#loadAndSend(
      connection,
      missed.map(i => calls[i]),
    )
    missed.forEach((at, i) => (outcomes[at] = again[i]))
    return outcomes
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
    const replies = connection.pipelined(() =>
      calls.map(({ keys, args }, i) => connection.send(command, scripts[i], keys.length, keys, args)),
    )
    return Promise.all(replies.map(outcomeOf))
  }

  #source(name: string): Source {
    const source = this.#sources.get(name)
    if (source === undefined) throw new UsageError(`no script is named ${name}; there are ${this.names.join(', ')}`)
    return source
  }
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
