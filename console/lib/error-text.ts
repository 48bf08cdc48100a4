// Puts the error replies of commands into the console's words.

const TEXTS: readonly (readonly [RegExp, (...parts: string[]) => string])[] = [
  [/^NOPERM .*run the '(.+?)' command/, name => `Your user may not run ${name.replace('|', ' ').toUpperCase()}.`],
  [/^NOPERM .*\bkeys?\b/, () => 'Your user lacks access to a stream that this needs.'],
  [/^NOJOBS /, () => 'There is no job queue of this name.'],
  [/^NOGROUP /, () => 'There is no such stream or group.'],
  [/^WRONGTYPE /, () => 'This key is not a stream.'],
  [/^(?:MOVED|ASK) \d+ (\S+)/, address => `The node at ${address} serves this stream.`],
  [/^READONLY /, () => 'This server is a read-only replica. Make the change on its primary.'],
  [/^NOREPLICAS /, () => 'Too few replicas are in sync to take a write.'],
  [/^OOM (.*)/, reason => `There is no room: ${reason}`],
]
/** These replies explain themselves after their code. */
const CODE =
  /^(?:ERR|NO[A-Z]+|[A-Z]+DOWN|[A-Z]*FULL|BUSY[A-Z]*|LOADING|TRYAGAIN|UNCONFIRMED|MISCONF|CORRUPT|CROSSSLOT) /

export function plainError(reply: string): string {
  for (const [pattern, text] of TEXTS) {
    const match = pattern.exec(reply)
    if (match !== null) return text(...match.slice(1))
  }
  return reply.replace(CODE, '')
}
