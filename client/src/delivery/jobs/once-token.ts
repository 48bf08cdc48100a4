// The rule for every write of a JobQueue: it carries a token, and the server runs a token's request only once. A copy
// that was delayed on an earlier connection therefore changes nothing. If a call fails although one of its requests
// may still arrive, its token is revoked before the next write.

import { randomBytes } from 'node:crypto'
import type { Argument } from '../../common/connection.js'

/** As many as one XJOBREVOKE takes. */
const REVOKED_MAX = 256

export class OnceToken {
  /** The unsettled calls that have lost a request with this token. The adds of one batch share a token. */
  holders = 0
  hasFailedCall = false

  constructor(readonly text: string) {}

  get words(): Argument[] {
    return ['ONCE', this.text]
  }
}

export class OnceTokens {
  readonly #prefix = randomBytes(12).toString('base64url')
  #count = 0
  readonly #stray: string[] = []

  /** The tokens that must be revoked before the next write, as far as one command takes them. */
  get stray(): readonly string[] {
    return this.#stray.slice(0, REVOKED_MAX)
  }

  get hasStray(): boolean {
    return this.#stray.length > 0
  }

  /** Tokens ascend, so that they share the server's pages. */
  next(): OnceToken {
    return new OnceToken(this.#prefix + (this.#count++).toString(36).padStart(8, '0'))
  }

  /** A call that has lost a request with the token is settled, or goes on with another token. */
  release(token: OnceToken, isAnswered: boolean): void {
    token.hasFailedCall ||= !isAnswered
    if (--token.holders === 0 && token.hasFailedCall) this.abandon(token)
  }

  abandon(token: OnceToken): void {
    this.#stray.push(token.text)
  }

  revoked(count: number): void {
    this.#stray.splice(0, count)
  }
}
