// The image, built from the Dockerfile and run with volumes. `npm run test:long -- image` runs this file.

import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { MILLRACE_VERSION } from '../../../src/base/version.js'
import { findOnPath, NODE_READY } from '../../../src/cli/cluster/local-process.js'
import { NodeClient } from '../../cluster/client.js'
import { reservePort } from '../../support/ports.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { WatchedProcess } from '../../support/watched-process.js'
import { Image, run } from './buildah.js'

const PASSWORD = 'a secret'
const skip = !process.env.BUILD_IMAGE && 'BUILD_IMAGE is not set'

/** As `docker run`, with `options` before the image's name and `args` after it. */
async function serve(t: Test, image: Image, options: readonly string[], args: readonly string[] = []) {
  const port = await reservePort(2)
  const command = image.command(
    [...options, `--env=MILLRACE_DEFAULT_REQUIREPASS=${PASSWORD}`],
    [...image.config.Entrypoint, '--bind=127.0.0.1', `--port=${port}`, `--http-port=${port + 1}`, ...args],
  )
  const container = new WatchedProcess('the container', command, NODE_READY)
  const exited = new Promise<string>(resolve => (container.onCrash = resolve))
  t.teardown(() => container.kill())
  await container.start()
  const client = new NodeClient(port)
  await client.call('AUTH', PASSWORD)
  // The container has no PID namespace, so this machine knows the server by the same number.
  const pid = Number(/^process_id:(\d+)/m.exec(await client.call<string>('INFO', 'server'))![1])
  /** Resolves with the container's exit status. */
  const stop = (signal = image.config.StopSignal ?? 'SIGTERM'): Promise<string> => {
    if (container.pid !== undefined) process.kill(pid, signal)
    return exited
  }
  t.teardown(async () => void (await stop('SIGKILL')))
  return { client, container, pid, stop, http: `http://127.0.0.1:${port + 1}` }
}

t.test('the image', { skip }, async t => {
  const missing = ['buildah', 'debootstrap', 'micromamba'].filter(name => findOnPath(name) === undefined)
  if (missing.length > 0) throw new Error(`install ${missing.join(', ')} to build the image`)
  if (process.getuid?.() !== 0) throw new Error('debootstrap needs root')
  const image = new Image(process.env.IMAGE_CACHE ?? tempDir(t))
  t.teardown(() => image.removeContainers())
  await image.build()
  const dir = tempDir(t)
  const volume = (name: string, path: string): Promise<string> => image.createVolume(join(dir, name), path)
  const tool = (options: string[], ...args: string[]) =>
    run(image.command(options, [...image.config.Entrypoint, ...args]))
  const data = await volume('data', '/data')
  // Every run has a second volume. Given only /data, buildah 1.28 mounts the image's own VOLUME there instead.
  const backup = await volume('backup', '/backup')
  const archive = await volume('archive', '/archive')
  const archiving = [data, archive, '--env=MILLRACE_DEFAULT_ARCHIVE_DIR=/archive']
  const ids = async ({ client }: { client: NodeClient }): Promise<string[]> =>
    (await client.call<[string][]>('XRANGE', 'jobs', '-', '+')).map(([id]) => id)

  await t.test('has this version on Node 26, and no compiler', async t => {
    t.match(await tool([], '--version'), MILLRACE_VERSION)
    t.match(await run(image.command([], ['node', '--version'])), /^v26\./)
    t.equal(await run(image.command([], ['sh', '-c', 'command -v g++ make python3 || true'])), '')
    t.same([image.config.User, image.config.Volumes], ['1000:1000', { '/data': {} }])
  })

  await t.test('serves as its own user, and stops on SIGTERM', async t => {
    const { client, container, pid, stop, http } = await serve(t, image, archiving)
    t.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Uid:(\t1000){4}$[^]*^CapEff:\t0+$/m)
    const maps = readFileSync(`/proc/${pid}/maps`, 'utf8')
    t.match(maps, /millrace\/native\/.*libluajit/)
    t.match(maps, /millrace\/native\/.*lmdb\.node/, "the project's build of LMDB")
    await client.call('XGROUP', 'CREATE', 'jobs', 'g', 0, 'MKSTREAM')
    t.equal(await client.call('EVAL', "return redis.call('XADD', 'jobs', '1-0', 'f', 'v')", 1, 'jobs'), '1-0')
    await client.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'jobs', '>')
    await until('it is ready', async () => (await fetch(`${http}/readyz`)).ok)
    t.match(await (await fetch(http)).text(), /<script/, 'the console')
    await until('it archives', async () => /archive_status:ok/.test(await client.call('INFO', 'storage')))
    t.equal(await stop(), '0')
    t.match(container.log, /Received SIGTERM/)
    t.equal(statSync(join(dir, 'data/FORMAT')).uid, 1000)
  })

  await t.test('has its data after a stop and after a kill, and is backed up while it serves', async t => {
    const second = await serve(t, image, archiving)
    t.same(await ids(second), ['1-0'])
    await second.client.call('XADD', 'jobs', '2-0', 'f', 'v')
    await second.stop('SIGKILL')
    const third = await serve(t, image, archiving)
    t.same(await ids(third), ['1-0', '2-0'])
    t.match(await tool([data, backup], 'backup', '/data', '/backup/monday', '--check'), /verified/)
    await third.client.call('XADD', 'jobs', '3-0', 'f', 'v')
    t.equal(await third.stop(), '0')
    await t.resolves(tool([data, backup], 'check', '/data'))
  })

  for (const [name, source, args, expected] of [
    ['backup', backup, ['/backup/monday', '/data'], ['1-0', '2-0']],
    ['archive', archive, ['/archive', '/data', '--until', 'latest'], ['1-0', '2-0', '3-0']],
  ] as const) {
    await t.test(`restores the ${name} into a new volume`, async t => {
      const restored = await volume(`from-${name}`, '/data')
      await tool([restored, `${source}:ro`], 'restore', ...args)
      const server = await serve(t, image, [restored, backup])
      t.same(await ids(server), expected)
      t.same(await server.client.call('XPENDING', 'jobs', 'g'), [1, '1-0', '1-0', [['c', '1']]])
      t.equal(await server.stop(), '0')
    })
  }
})
