// The token of a worker's releases and progress. The server only checks it, so one token serves until a request with
// it is lost. The worker then takes the next one, and revokes the former before it resends or starts anything.

import type { Argument } from '../../common/connection.js'
import { isDenial } from '../../common/denials.js'
import type { ConsumerCommands, LateGuard } from '../consumer-commands.js'
import { isPassing, isRefusal } from '../error-kinds.js'
import { OnceTokens } from './once-token.js'

export class WorkerToken implements LateGuard {
  readonly #tokens = new OnceTokens()
  #token = this.#tokens.next()
  #isRevoking = false

  constructor(
    private readonly commands: ConsumerCommands,
    private readonly key: string,
    private readonly onError: (error: Error) => void,
  ) {}

  get hasStray(): boolean {
    return this.#tokens.hasStray
  }

  /** A server that cannot revoke the tokens holds up no job. */
  revoke(): void {
    if (this.#isRevoking || !this.hasStray) return
    const { stray } = this.#tokens
    const end = (error?: Error): void => {
      this.#isRevoking = false
      if (error === undefined || !isPassing(error)) this.#tokens.revoked(stray.length)
      if (error !== undefined && isDenial(error)) this.onError(error)
    }
    this.#isRevoking = true
    this.commands.connection.request(node => node.textWithKey('XJOBREVOKE', this.key, stray)).then(() => end(), end)
  }

  async send<Reply>(send: (words: Argument[]) => Promise<Reply>): Promise<Reply> {
    this.revoke()
    const token = this.#token
    try {
      return await send(['TOKEN', token.text])
    } catch (error) {
      if (!isRefusal(error as Error) && token === this.#token) {
        this.#tokens.abandon(token)
        this.#token = this.#tokens.next()
      }
      // The revocation for another request may have overtaken this one.
      if (token === this.#token || !(error as Error).message.startsWith('ERR ')) throw error
    }
    this.commands.resends++
    return this.send(send)
  }
}
