// Errors keep their meaning through subclasses, threads and minifiers.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { build } from 'esbuild'
import type { Command } from 'ioredis'
import t from 'tap'
import { asError } from '../../src/common/events.js'
import { isReplyError } from '../../src/common/reply-errors.js'
import { isPassing } from '../../src/delivery/error-kinds.js'
import { isUnrecoverable, UnrecoverableError } from '../../src/delivery/errors.js'
import { ROOT } from '../../../test/support/sources.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { until } from '../../../test/support/until.js'
import { queue } from './queue.js'

t.test('an UnrecoverableError is recognized in every form, but not as the cause of another error', async t => {
  class Declined extends UnrecoverableError {
    name = 'Declined'
  }
  class Inherited extends UnrecoverableError {}
  Inherited.prototype.name = 'Inherited'
  const isFinal = (thrown: unknown) => isUnrecoverable(asError(thrown))
  for (const error of [new UnrecoverableError(), new Declined('no', { cause: 1 }), new Inherited('a\nb')]) {
    const plain = { message: error.message, stack: error.stack }
    const foreign = Object.assign(runInNewContext('new Error()'), plain)
    t.strictSame([error, structuredClone(error), plain, foreign].map(isFinal), [true, true, true, true])
    t.notOk([error, plain].some(cause => isFinal(new Error('try again', { cause }))))
  }
  t.ok(isFinal(Object.assign(new Declined(), { stack: '' })))
  t.ok(isFinal(Object.assign(new Error('no'), { name: 'UnrecoverableError' })))
  t.notOk([new Error('UnrecoverableError: quoted'), 'UnrecoverableError', null].some(isFinal))
})

t.test("the client's own errors are no replies", async t => {
  t.notOk(isReplyError(Object.assign(new Error('Command aborted due to connection close'), { command: {} })))
  t.notOk(isReplyError(new Error('EPIPE broken pipe')))
})

t.test('a refused certificate or revocation list is a lasting error', async t => {
  const codes = `CRL_HAS_EXPIRED UNABLE_TO_GET_CRL ERROR_IN_CRL_NEXT_UPDATE_FIELD PATH_LENGTH_EXCEEDED HOSTNAME_MISMATCH
    UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY UNABLE_TO_VERIFY_LEAF_SIGNATURE INVALID_PURPOSE UNSPECIFIED ECONNRESET`
  t.same(
    codes.split(/\s+/).filter(code => isPassing(Object.assign(new Error(code), { code }))),
    ['ECONNRESET'],
  )
})

t.test('a minified bundle with ioredis 5 tells errors apart', async t => {
  const outfile = join(tempDir(t), 'bundle.cjs')
  const contents = `export { Redis } from 'ioredis'
    export * from './client/src/delivery/index.ts'
    export * as mailbox from './client/src/mailbox/mailbox-error.ts'
    export { isRefusal } from './client/src/mailbox/failures.ts'`
  const stdin = { contents, resolveDir: ROOT }
  await build({ stdin, outfile, bundle: true, minify: true, platform: 'node', alias: { ioredis: 'ioredis5' } })
  const bundle = createRequire(outfile)(outfile)
  const { f } = await queue(t, 'MAXDELIVER 2 FAIRBY tenant MAXBACKLOGPER 150')
  await f.run('ACL SETUSER limited on nopass ~* +@all -xjobget -xjobended')
  const redis = new bundle.Redis({ host: '127.0.0.1', port: f.server.tcpPort, username: 'limited', password: 'any' })
  t.teardown(() => redis.disconnect())
  t.not(await redis.call('UNKNOWN').catch(({ name }) => name), 'ReplyError', 'the minifier has renamed the class')

  const tenants = Array.from({ length: 301 }, (_, n) => (n <= 150 ? 'full' : 'other'))
  const adds = tenants.map((tenant, n) => bundle.add(redis, 'app:q', { tenant }, { producer: 'p', id: String(n) }))
  const refused = (await Promise.allSettled(adds)).flatMap(({ status }, n) => (status === 'rejected' ? n : []))
  t.strictSame(refused, [150])
  const mail = new bundle.JobQueue('mail', { redis })
  await t.rejects(mail.result('a'), /NOPERM/)
  await mail.close()

  t.ok(bundle.isRefusal(await redis.call('UNKNOWN').catch((error: Error) => error)), 'a mailbox knows a refusal')

  await t.test('a key that becomes a string just before its XFOLLOW ends only its own listener', async t => {
    const { prototype } = bundle.Redis
    const { sendCommand } = prototype
    prototype.sendCommand = function (command: Command, ...rest: unknown[]): unknown {
      const send = (): void => void sendCommand.call(this, command, ...rest)
      if (command.name === 'XFOLLOW' && command.args.join().includes('raced')) void f.run('SET raced text').then(send)
      else send()
      return command.promise
    }
    const gateway = new bundle.StreamGateway({ redis })
    t.teardown(() => gateway.close())
    const heard: string[] = []
    const listen = (key: string): unknown =>
      gateway.follow(key, '0', {
        onEntries: () => heard.push(`${key} got an entry`),
        onError: ({ message }: Error) => heard.push(`${key} ${message.split(' ')[0]}`),
      })
    listen('calm')
    await until('the first key is followed', () => f.server.followers.size === 1)
    listen('raced')
    await until('a listener has failed', () => heard.length > 0)
    await f.run('XADD calm * f v')
    await until('the other has heard something', () => heard.length > 1)
    t.same(heard, ['raced WRONGTYPE', 'calm got an entry'])
  })

  t.ok(isUnrecoverable(structuredClone(new bundle.UnrecoverableError('no'))))
  const { mailbox } = bundle
  const names = Object.keys(mailbox).filter(name => mailbox[name].prototype instanceof mailbox.MailboxError)
  t.ok(names.includes('Fenced'))
  t.strictSame(
    names.map(name => new mailbox[name](1n, 1n).name),
    names,
  )
})
