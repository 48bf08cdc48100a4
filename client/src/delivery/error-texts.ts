// The texts in which a handler's error and its causes are stored.

import { asError } from '../common/events.js'

/** The longest reason that is sent, in characters. The server truncates a reason to this many bytes. */
export const REASON_MAX = 1024
const CAUSES_MAX = 8
/** As much of a stack as the server keeps. */
const STACK_BYTES_MAX = 4096
const CAUSED_BY = '\nCaused by: '

/** The error's text, never empty. If all addresses of a host refuse, Node.js' AggregateError has no message. */
function messageOf(error: Error): string {
  const first: unknown = error instanceof AggregateError ? error.errors?.[0] : undefined
  return error.message || (first !== undefined && asError(first).message) || String(error.name)
}

/** The texts of the error and its first causes. */
function textsOfChain(error: Error, textOf: (link: unknown) => string): string[] {
  const chain = new Set<unknown>([error])
  const texts: string[] = []
  try {
    for (const link of chain) {
      texts.push(textOf(link))
      const causes = [(link as Error).cause, ...(link instanceof AggregateError ? link.errors : [])]
      for (const cause of causes) if (cause !== undefined && cause !== null && chain.size < CAUSES_MAX) chain.add(cause)
    }
  } catch {
    // A getter of the application has thrown, and the texts so far must do.
  }
  return texts
}

/** If the whole is too long, each text gets an equal share. */
function joinedWithin(bytesMax: number, texts: readonly string[], separator: string): string {
  const whole = texts.join(separator)
  if (3 * whole.length <= bytesMax || Buffer.byteLength(whole) <= bytesMax) return whole
  const share = new Uint8Array(Math.floor(bytesMax / texts.length) - separator.length)
  return texts.map(text => text.slice(0, new TextEncoder().encodeInto(text, share).read)).join(separator)
}

/** The messages of the error and its causes, which share the bytes that a dead letter keeps. Never throws. */
export function reasonOf(error: Error): string {
  const messages: string[] = []
  for (const message of textsOfChain(error, link => messageOf(asError(link)))) {
    const repeats = (earlier: string): boolean =>
      earlier.slice(0, REASON_MAX / CAUSES_MAX).includes(message) || earlier === message
    if (!messages.some(repeats)) messages.push(message)
  }
  return messages.length === 1 ? messages[0] : joinedWithin(REASON_MAX, messages, ': ')
}

/** The stacks of the error and its causes. Never throws. */
export function stackOf(error: Error): string {
  const textOf = (link: unknown): string => {
    const { stack } = link as Partial<Error>
    const message = messageOf(asError(link))
    if (typeof stack !== 'string') return message
    // A long message must leave room for the frames.
    const kept = REASON_MAX / 4
    return message.length > kept ? stack.replace(message, () => `${message.slice(0, kept)}…`) : stack
  }
  return joinedWithin(STACK_BYTES_MAX, textsOfChain(error, textOf), CAUSED_BY)
}
