// Which error messages have the same cause.

import { createHash } from 'node:crypto'
import t from 'tap'
import { causeOf } from '../../../src/base/error-cause.js'

const hash = (n: number, encoding: 'hex' | 'base64url'): string => createHash('sha1').update(`${n}`).digest(encoding)
const word = (n: number): string => ['ada', 'bruno', 'chen'][n % 3]

const MESSAGES: Record<string, (n: number) => string> = {
  'connect ETIMEDOUT *': n => `connect ETIMEDOUT 10.0.${n % 256}.7:${5000 + n}`,
  'Order #* took *, balance *.': n => `Order #${n} took ${n / 8}ms, balance ${(n * 77 - 900).toLocaleString('en')}.`,
  'request * failed': n => `request ${hash(n, 'hex').slice(0, 8)} failed`,
  'trace * failed': n => `trace ${hash(n, 'base64url')} failed`,
  'No such customer: *': n => `No such customer: cus_${hash(n, 'base64url').replace(/[-_]/g, '').slice(0, 14)}`,
  'Mailbox <*> is full': n => `Mailbox <${word(n)}@example.com> is full`,
  "ENOENT: can't open '*'": n => `ENOENT: can't open '/srv/${word(n)}.png'`,
  'User "*": not found': n => `User "${word(n)}": not found`,
  'Key (login)=(*) already exists': n => `\nKey (login)=(${word(n)})\n  already exists`,
  'POST https://a.example/*: HTTP 503': n => `POST https://a.example/${word(n)}?page=${n}: HTTP 503`,
  'expired on * GMT': n => `expired on ${new Date(n * 1e9).toUTCString()}`,
  'rows [*] are locked': n => `rows [${Array.from({ length: 1 + (n % 5) }, (_, i) => n + i).join(', ')}] are locked`,
}

t.test('messages that differ in IDs, numbers, addresses and times have one cause', async t => {
  for (const [cause, messageOf] of Object.entries(MESSAGES)) {
    t.same([...new Set(Array.from({ length: 500 }, (_, n) => causeOf(messageOf(n))))], [cause])
  }
})

t.test('what tells causes apart stays', async t => {
  for (const message of [
    '',
    'Request failed with status code 429',
    "Cannot read properties of undefined (reading 'email')",
    'PrismaClientKnownRequestError: getUserById is not a function',
    'XMLHttpRequest: ERR_INVALID_URL, I/O error',
    '{"error":"rate_limited","status":429}',
    Buffer.from('déjà payé à').toString('latin1'),
  ]) {
    t.equal(causeOf(message), message)
  }
})

t.test('a long cause is cut between characters', async t => {
  const cause = causeOf(Buffer.from(`a${'€'.repeat(300)}`).toString('latin1'))
  t.equal(Buffer.from(cause, 'latin1').toString(), `a${'€'.repeat(99)}`)
})
