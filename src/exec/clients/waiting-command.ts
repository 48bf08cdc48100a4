// The command of a blocked client. Few waits ever need their request again: for restricted users, errors and the slow
// log. So a short request is kept as one string, which costs far less to make and to collect than a Request.

import { assert } from '../../base/assert.js'
import type { CommandEntry } from '../../commands/table/table.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'

const TEXT_BYTES_MAX = 1024

export class WaitingCommand {
  #request: Request | string

  /** @param us what the command took until it waited */
  constructor(
    readonly command: CommandEntry,
    request: Request,
    readonly us: number,
  ) {
    const { buffer, from, to } = request
    const isShort = to - from <= TEXT_BYTES_MAX && request.large === undefined
    this.#request = isShort ? buffer.latin1Slice(from, to) : request.detach()
  }

  /** Its own copy. */
  get request(): Request {
    if (typeof this.#request !== 'string') return this.#request
    const [bytes, request] = [Buffer.from(this.#request, 'latin1'), new Request()]
    const end = parseOne(bytes, 0, request)
    assert(end === bytes.length, 'a request is complete RESP')
    return (this.#request = request)
  }
}
