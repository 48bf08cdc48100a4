// What two servers with equal data must agree on in their replies.

import { replyEnd } from '../../support/resp-client.js'
import { assertSameText } from './state.js'
import { SCRIPTS } from './templates.js'
import type { Command } from './workload.js'

/** Random, or dependent on encodings, hash seeds, unjournaled times or the progress of active expiry. */
const UNCOMPARED = /^(.?SCAN|.RANDMEMBER|HRANDFIELD|RANDOMKEY|SPOP|DBSIZE|DUMP|OBJECT|MEMORY|XINFO)$/
const UNORDERED = /^(KEYS|HGETALL|HKEYS|HVALS|SMEMBERS|SDIFF|SINTER|SUNION)$/

/** The complete replies in `output`. */
export function splitReplies(output: string): string[] {
  const bytes = Buffer.from(output, 'latin1')
  const replies: string[] = []
  for (let at = 0, end = replyEnd(bytes, 0); end > 0; at = end, end = replyEnd(bytes, at)) {
    replies.push(output.slice(at, end))
  }
  return replies
}

export function assertSameReplies(commands: readonly Command[], actual: string[], expected: string[]): void {
  for (const [i, command] of commands.entries()) {
    const [ours = '(none)', theirs = '(none)'] = [actual[i], expected[i]]
    const name = command[0] === 'EVAL' && command[1] === SCRIPTS.call ? command[3] : command[0]
    if (ours.startsWith('-CORRUPT')) throw new Error(`${name} answered ${ours}`)
    if (name === 'EXEC' && ours[0] === '*' && theirs[0] === '*') {
      const queued = commands.slice(commands.findIndex(([first]) => first === 'MULTI') + 1, i)
      assertSameReplies(queued, elements(ours), elements(theirs))
    } else if (UNORDERED.test(name)) assertSameText(`the reply to ${name}`, sorted(ours), sorted(theirs))
    else if (!UNCOMPARED.test(name) || ours[0] === '-') assertSameText(`the reply to ${name}`, ours, theirs)
  }
}

/** The command that makes the reference do what the crashing server did. */
export function forReference(command: Command, reply: string | undefined): Command {
  if (command[0] !== 'SPOP') return command
  const members = Array.from((reply ?? '').matchAll(/\$\d+\r\n(.*)\r\n/g), match => match[1])
  return members.length === 0 ? command : ['SREM', command[1], ...members]
}

function elements(array: string): string[] {
  return splitReplies(array.slice(array.indexOf('\n') + 1))
}

function sorted(reply: string): string {
  return reply.split('\r\n').sort().join(' ')
}
