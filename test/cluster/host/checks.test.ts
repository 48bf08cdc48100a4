// What a host checks before it changes anything: its etcd, a single server's data, its directories and its room.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { reservePort } from '../../support/ports.js'
import { noise } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, runCli, until } from '../harness.js'
import { TestHost } from './fixture.js'

const OPTIONS = { ...SLOW, ...needsEtcd }
const failing = (key: string, id: number) => [
  `XADD ${key} ${id} f v`,
  `XREADGROUP GROUP g c STREAMS ${key} >`,
  `XNACK ${key} g FATAL IDS 1 ${id}`,
]

/** Runs commands on the first shard's directory, and leaves them in its journal. */
async function asSingleServer(t: Test, host: TestHost, lines: readonly string[]): Promise<void> {
  const { server, connect } = await startInProcess(t, join(host.dir, 'shard-0'))
  t.same(
    (await (await connect()).lines(lines)).filter(reply => reply.startsWith('-')),
    [],
  )
  await server.close({ save: false })
}

t.test('an etcd that is too old is named, and nothing is created', SLOW, async t => {
  const [host, bin] = [await TestHost.reserve(t), tempDir(t)]
  writeFileSync(join(bin, 'etcd'), '#!/bin/sh\necho "etcd Version: 3.3.25"\n', { mode: 0o755 })
  host.through = ['env', `PATH=${bin}:${process.env.PATH}`]
  await t.rejects(host.start(1), /version 3\.3\.25, which is too old.*3\.4 or later/)
  t.notOk(existsSync(host.dir))
})

t.test('a server whose dead letters would stop working is converted only once they are mended', OPTIONS, async t => {
  const host = await TestHost.reserve(t)
  await asSingleServer(t, host, [
    'XGROUP CREATE emails g 0 MKSTREAM',
    'XCFGSET emails GROUP g DEADLETTER emails:dead',
    'XPREFIXSET p: GROUP g DEADLETTER letters',
    'XPREFIXSET q: GROUP g DEADLETTER {other}',
    'XADD q:1 1 f v',
    'XCFGSET q:1 GROUP g DEADLETTER own',
    ...failing('emails', 1),
    ...failing('p:1', 1),
  ])
  await t.rejects(host.start(1))
  for (const name of ['emails:dead', 'letters', '{other}', 'own']) t.match(host.process.log, `DEADLETTER "${name}"`)
  t.same(readdirSync(join(host.dir, 'shard-0')).sort(), ['FORMAT', 'LOCK', 'journal', 'store'])

  await asSingleServer(t, host, [
    'RENAME emails:dead dead:{emails}',
    'XCFGSET emails GROUP g DEADLETTER dead:{emails}',
    'XREDRIVE p:1 g',
    'XPREFIXSET q: GROUP g DEADLETTER other',
    'DEL q:1',
  ])
  await host.start(1)
  await host.withClient(async redis => {
    for (const [name, ...args] of failing('emails', 2).map(line => line.split(' '))) await redis.call(name, args)
    t.equal(await redis.call('XREDRIVE', 'emails', 'g'), 2)
  })
})

t.test('behind a proxy, a host waits for a missing directory, and moves after a crash', OPTIONS, async t => {
  const host = await TestHost.reserve(t)
  const proxy = `http://127.0.0.1:${await reservePort()}`
  host.through = ['env', ...['HTTP_PROXY', 'HTTPS_PROXY', 'https_proxy'].map(name => `${name}=${proxy}`)]
  await host.start(2)
  await host.write()
  const [shard, away] = [join(host.dir, 'shard-1'), `${host.dir}-away`]
  process.kill(host.childWith('shard-1'), 'SIGSTOP')
  renameSync(shard, away)
  mkdirSync(shard)
  process.kill(host.childWith('shard-1'), 'SIGKILL')
  await until('the host waits', () => host.process.log.includes('shard-1 is missing'))
  t.same(readdirSync(shard), [])
  renameSync(away, shard)
  t.same(await until('the shard serves', () => host.lengths()), [1])

  await host.crash()
  execFileSync('cp', ['-a', host.dir, (host.dir += '-copy')])
  await host.start(2)
  t.same(await host.lengths(), [1], 'a copy of the whole host starts by itself')

  await host.crash()
  renameSync(join(host.dir, 'shard-1'), away)
  execFileSync('cp', ['-a', away, join(host.dir, 'shard-1')])
  await host.start(2, [], /shard-1 does not serve yet.*cluster recover/)
  t.has(await runCli(['recover', '--etcd', host.etcd, '--yes', '--force']), { status: 0 })
  t.same(await host.lengths(), [1], 'a copy of one shard may be stale, so it needs the operator')
})

t.test('a move that cannot fit stops, says why, and goes on after a start with more room', OPTIONS, async t => {
  const host = await TestHost.reserve(t)
  const value = noise(30_000).toString('base64')
  await asSingleServer(t, host, Array(160).fill(`XADD a * f ${value}`))
  await host.start(2, ['--max-disk-bytes', '12mb'], /rebalance is over/)
  t.match(host.process.log, /stopped with \d+ slots left.*max-disk-bytes/)
  t.notMatch(host.process.log, 'Commands that add data are refused')
  await host.write()
  t.equal(await host.stop(), 0)
  await host.start(2)
  await host.balanced(2)
  t.same([await host.lengths(), await host.withClient(redis => redis.xlen('a'))], [[1], 160])
})
