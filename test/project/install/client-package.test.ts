// millrace-client: built in a bare clone, installed with npm and pnpm, loaded both ways, and bundled with esbuild.

import * as fs from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import t from 'tap'
import { blocksOf } from '../../support/document-program.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { ROOT, run } from './project.js'

const skip = !/\b(client|all)\b/.test(process.env.INSTALL_ROUTES ?? '') && 'INSTALL_ROUTES does not name client'
const MANAGERS = {
  'npm and ioredis 6': ['npm', 'install', '--no-audit', 'ioredis@6'],
  'pnpm and ioredis 5': ['npm', 'exec', '--yes', '--', 'pnpm@10', 'add', 'ioredis@5'],
}

/** Each sets `outcome` by way of the server. All but the first run Lua scripts of the package. */
const PROGRAMS = {
  delivery: `
    const queue = new library.JobQueue('jobs', { redis })
    await queue.work(job => job.data.get(1n))
    const outcome = await queue.result((await queue.add(new Map([[1n, 'works']]))).id)`,
  worker: `
    const authority = new library.RedisAuthority(redis, 'a')
    await authority.dispatch({ stream: '{a}:work', jobId: 'first', fields: { f: 'works' } })
    const [[, fields]] = await redis.xrange('{a}:work', '-', '+')
    const outcome = fields[fields.indexOf('f') + 1]`,
  queue: `
    const storage = await library.MessageStorage.open('s', new library.RedisBackend(redis))
    const queue = await storage.declareQueue('q')
    await storage.distribute({ filter: () => true })
    await storage.publishMany(['works'])
    const outcome = await new Promise(resolve => queue.work(async delivery => resolve(delivery.text())))`,
  mailbox: `
    const clock = library.systemClock
    const mailbox = library.redisMailbox(redis, { clock, retentionS: 7 * library.DAY_S })
    const log = new library.StreamDispatchLog(redis, 'log:')
    const recipients = [{ user: 'u', events: [{ ordinal: 0, messageId: 'm', payload: Buffer.from('works') }] }]
    await log.append({ partition: 0 }, { dispatchId: 'd', committedAtMs: Date.now(), recipients })
    const owner = new library.Materializer(mailbox, log, { shard: 0, owner: 'o', clock })
    await owner.open()
    while (await owner.step());
    const reader = new library.MailboxReader(mailbox, new library.CursorSigner([Buffer.alloc(32, 1)]))
    const outcome = (await reader.pull('u', await reader.begin('u', 0), 1)).events[0].payload`,
}

const TYPED = `
  import { JobQueue } from 'millrace-client'
  export * as mailbox from 'millrace-client/mailbox'
  export * as queue from 'millrace-client/queue'
  export * as worker from 'millrace-client/worker'
  const mail = new JobQueue<{ at: Date }, number>('mail')
  void mail.work(job => job.data.at.getTime())
  export const result: Promise<number> = mail.result('id')
  // @ts-expect-error
  void mail.add({ at: 'now' })`

t.test('the client package', { skip }, async t => {
  const clone = tempDir(t)
  for (const path of ['client', 'shared', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json']) {
    fs.cpSync(join(ROOT, path), join(clone, path), { recursive: true })
  }
  for (const built of ['client/dist', 'shared/dist']) fs.rmSync(join(clone, built), { recursive: true })
  run(clone, ['npm', 'run', 'pack:client'], { CC: 'false', CXX: 'false' })
  const tarball = join(clone, 'release', fs.readdirSync(join(clone, 'release'))[0])
  t.ok(run(clone, ['tar', '-xzOf', tarball]).stdout.length < 1e6, 'under 1 MB, even unpacked')
  t.notMatch(run(clone, ['tar', '-tzf', tarball]).stdout, /\.(node|lua|gyp)$/m)
  t.notMatch(run(clone, ['tar', '-xzOf', tarball, 'package/package.json']).stdout, /"(\w*install|dependencies)"/)
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))

  for (const [manager, install] of Object.entries(MANAGERS)) {
    const [project, elsewhere] = [tempDir(t), tempDir(t)]
    fs.writeFileSync(join(project, 'package.json'), '{}')
    run(project, [...install, tarball])
    fs.writeFileSync(join(project, 'mail.mjs'), blocksOf('docs/guides/job-queue.md', 'js')[0])
    const { stdout } = run(project, [process.execPath, 'mail.mjs', `redis://127.0.0.1:${server.port}`])
    t.equal(stdout, 'true ann@example.com done\n', `${manager}: the guide's program`)
    for (const [library, body] of Object.entries(PROGRAMS)) {
      const [file, outfile] = [join(project, `${library}.mjs`), join(elsewhere, `${library}.cjs`)]
      fs.writeFileSync(
        file,
        `
        import { Redis } from 'ioredis'
        import * as library from 'millrace-client/${library}'
        const redis = new Redis(${server.port}, '127.0.0.1')
        redis.flushall().then(async () => {
          ${body}
          process.stdout.write(String(outcome), () => process.exit())
        })`,
      )
      buildSync({ entryPoints: [file], outfile, bundle: true, platform: 'node' })
      for (const path of [file, outfile])
        t.equal(run(elsewhere, [process.execPath, path]).stdout, 'works', `${manager}: ${library}`)
      const names = run(project, [
        process.execPath,
        '-p',
        `Object.keys(require('millrace-client/${library}')).sort().join()`,
      ])
      t.equal(
        names.stdout.trim(),
        Object.keys(await import(`../../../client/src/${library}/index.js`))
          .sort()
          .join(),
      )
    }
    for (const name of ['a.cts', 'b.mts']) fs.writeFileSync(join(project, name), TYPED)
    const tsc = [join(ROOT, 'node_modules/.bin/tsc'), '--noEmit', '--strict', '--module', 'node16', '--lib', 'es2023']
    t.equal(
      run(project, [...tsc, '--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node', 'a.cts', 'b.mts'])
        .stdout,
      '',
    )
  }
})
