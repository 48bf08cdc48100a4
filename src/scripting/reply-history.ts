// A script that has written cannot wait for the memory of its reply. So one that has given a large reply before gets
// that memory before it starts.

import { SMALL_REPLY_BYTES } from '../exec/clients/reply-budget.js'
import type { ReplyAdmission } from '../exec/reply-admission.js'

export class ReplyHistory {
  readonly #admission: ReplyAdmission
  /** Of the scripts and functions that have given a large reply after a write. */
  readonly #sizes = new WeakMap<object, { lastBytes: number; largestBytes: number }>()

  constructor(admission: ReplyAdmission) {
    this.#admission = admission
  }

  /** Its replies may be small again, and so need not wait, unless the bound is exceeded. @throws ReplyWait */
  reserve(code: object): void {
    const { budget } = this.#admission
    const sizes = budget.keepers.size > 0 ? this.#sizes.get(code) : undefined
    if (sizes !== undefined)
      this.#admission.reserve(budget.bytes > budget.bytesMax ? sizes.largestBytes : sizes.lastBytes)
  }

  note(code: object, bytes: number, hasWritten: boolean): void {
    const sizes = this.#sizes.get(code)
    if (sizes === undefined && (!hasWritten || bytes <= SMALL_REPLY_BYTES)) return
    this.#sizes.set(code, { lastBytes: bytes, largestBytes: Math.max(sizes?.largestBytes ?? 0, bytes) })
  }
}
