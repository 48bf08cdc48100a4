// The short replies of a tick, gathered to leave in one call of the addon. A call for each costs several times the
// copy, and between two of them the kernel drives our code out of the processor's cache.
//
// One for the process, so that V8 knows where it lies. Invariant: whoever posts flushes before it sends anything else
// or closes a socket.

import { assert } from '../base/assert.js'
import { SEND, sendEach } from '../native/socket-send.js'

/** A longer one costs more to copy than a call of its own. */
export const POSTED_BYTES_MAX = 96
export const POSTED_MAX = 128
const WORD_BYTES = Int32Array.BYTES_PER_ELEMENT

export interface Sender {
  readonly fd: number
  /** The kernel has not taken this end of its reply, for whatever reason. */
  notSent(rest: Buffer): void
}

const words = new Int32Array((POSTED_MAX * POSTED_BYTES_MAX) / WORD_BYTES)
const bytes = Buffer.from(words.buffer)
const sends = new Int32Array(POSTED_MAX * SEND.WORDS)
const senders: Sender[] = []

/**
 * Takes a copy of reply[from, to). False when it must be sent in another way; then all before it has left, so that a
 * reader who was woken hears of an entry no sooner than its writer.
 * @param view of all of `reply`
 */
export function post(sender: Sender, reply: Buffer, view: DataView, from: number, to: number): boolean {
  // It is copied by whole words.
  const fits = to - from <= POSTED_BYTES_MAX && to + WORD_BYTES <= reply.length
  if (!fits || senders.length === POSTED_MAX) flushPosted()
  if (!fits) return false
  const index = senders.push(sender) - 1
  const at = index * POSTED_BYTES_MAX
  sends[index * SEND.WORDS + SEND.FD] = sender.fd
  sends[index * SEND.WORDS + SEND.FROM] = at
  sends[index * SEND.WORDS + SEND.TO] = at + to - from
  for (let i = from, word = at >> 2; i < to; i += WORD_BYTES) words[word++] = view.getInt32(i, true)
  return true
}

export function flushPosted(): void {
  if (senders.length === 0) return
  const status = sendEach(bytes, sends, senders.length)
  assert(status === 0, 'the addon takes what was posted')
  for (let sender = senders.pop(); sender !== undefined; sender = senders.pop()) {
    const send = senders.length * SEND.WORDS
    const sentTo = sends[send + SEND.FROM] + Math.max(sends[send + SEND.RESULT], 0)
    if (sentTo < sends[send + SEND.TO]) sender.notSent(Buffer.from(bytes.subarray(sentTo, sends[send + SEND.TO])))
  }
}
