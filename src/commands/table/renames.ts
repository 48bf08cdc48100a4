// rename-command. Requests of clients and scripts are translated to the original names as they enter, so ACL rules,
// the journal and replication never see the new ones.

import { allocate } from '../../base/allocation.js'
import { lowerAscii } from '../../base/ascii.js'
import { ReplyError, UsageError } from '../../base/errors.js'
import type { Directive } from '../../config/config-file.js'
import { LargeRequest } from '../../resp/large-request.js'
import { Request } from '../../resp/request.js'
import { isForeignCommand } from './foreign-commands.js'
import { NameIndex } from './name-index.js'

/** In place of an original name: clients cannot use this name any more. */
const REMOVED = ''

export class CommandRenames {
  /** Original names by the name that a client sends, for those that changed. */
  readonly #originals = new Map<string, string>()
  readonly #index = new NameIndex<string>()

  /** Applies the directives in order, so two commands can swap names through a third. @throws UsageError */
  constructor(directives: readonly Directive[], commands: ReadonlySet<string>) {
    for (const { words, where } of directives) {
      // The new name is a secret, and is kept out of messages.
      const invalid = (why: string): UsageError =>
        new UsageError(`${where}, 'rename-command ${words[0]?.split(' ')[0] ?? ''}': ${why}`)
      if (words.length !== 2) throw invalid('wrong number of arguments; it takes a command and its new name, or ""')
      const [from, to] = words.map(lowerAscii)
      const original = this.originalOf(from)
      const isKnown = commands.has(original) || (isForeignCommand(original) && !original.includes('|'))
      if (!isKnown) throw invalid('No such command in rename-command')
      this.#originals.set(from, REMOVED)
      if (commands.has(this.originalOf(to))) throw invalid('Target command name already exists')
      if (to !== '') this.#originals.set(to, original)
    }
    for (const [name, original] of this.#originals) this.#index.add(name, original)
  }

  /** @param name in lower case @returns '' for a name that was taken away */
  originalOf(name: string): string {
    return this.#originals.get(name) ?? name
  }

  isDisabled(original: string): boolean {
    return this.#originals.has(original) && ![...this.#originals.values()].includes(original)
  }

  /**
   * For what Redis logs and replicates: a client's command has its new name, but one that Redis makes up itself, such
   * as the DEL of an expired key, has the original.
   * @throws ReplyError when there is no memory for a copy
   */
  translateLogged(request: Request): Request {
    const original = this.#index.find(request.buffer, request.starts[0], request.lengths[0])
    return original === undefined || original === REMOVED ? request : withName(request, original.toUpperCase())
  }

  /** `request` itself, or a copy under the original name; undefined when there is no memory for the copy. */
  translate(request: Request): Request | undefined {
    const original = this.#index.find(request.buffer, request.starts[0], request.lengths[0])
    if (original === undefined) return request
    try {
      // No command ends in a zero byte, and the "unknown command" error shows the name only up to it.
      return withName(request, original === REMOVED ? `${request.text(0)}\0` : original.toUpperCase())
    } catch (error) {
      if (error instanceof ReplyError || error instanceof RangeError) return undefined
      throw error
    }
  }
}

function withName(request: Request, name: string): Request {
  const header = `*${request.argc}\r\n$${name.length}\r\n${name}`
  const restAt = request.starts[0] + request.lengths[0]
  const copy = new Request(request.argc)
  copy.argc = request.argc
  copy.to = header.length + request.to - restAt
  copy.buffer = allocate(copy.to)
  copy.buffer.latin1Write(header, 0)
  request.buffer.copy(copy.buffer, header.length, restAt, request.to)
  copy.starts[0] = header.length - name.length
  copy.lengths[0] = name.length
  for (let i = 1; i < request.argc; i++) {
    copy.starts[i] = request.starts[i] - restAt + header.length
    copy.lengths[i] = request.lengths[i]
  }
  return request.large === undefined ? copy : new LargeRequest(copy, request.large)
}
