// The unit, the production configuration and the logrotate rule, moved below a temporary directory.

import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { MAIN } from '../../../bench/harness/programs.js'
import { NodeClient } from '../../cluster/client.js'
import { until } from '../../cluster/harness.js'
import { reservePort } from '../../support/ports.js'
import { SLOW } from '../../support/slow.js'
import { filesIn, ROOT, textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { needs, relocated, runContainer, startContainer } from './container.js'

const UNIT = textOf('deploy/millrace.service')
const PASSWORD_FILE = { '/etc/millrace/password.conf': 'requirepass secret\n' }

async function service(t: Test) {
  const [root, port] = [tempDir(t), await reservePort(2)]
  mkdirSync(join(root, 'var/log/millrace'), { recursive: true })
  const entrypoint = /^ExecStart=(.*)/m.exec(UNIT)![1].split(' ')
  const files = { '/etc/millrace/millrace.conf': textOf('deploy/millrace.conf') }
  return { root, port, entrypoint, files, args: [`--port=${port}`, `--http-port=${port + 1}`] }
}

t.test("the unit's command serves with the production configuration, but not without a password", SLOW, async t => {
  const spec = await service(t)
  t.match(await runContainer(spec), { status: 1, output: /password\.conf/ })
  await startContainer(t, { ...spec, files: PASSWORD_FILE })
  const client = new NodeClient(spec.port)
  t.teardown(() => client.close())
  await t.rejects(client.call('PING'), /NOAUTH/)
  await client.call('AUTH', 'secret')
  t.equal(await client.call('XADD', 's', '1-0', 'f', 'v'), '1-0')
  t.ok(await until('it is ready', async () => (await fetch(`http://127.0.0.1:${spec.port + 1}/readyz`)).ok))
})

t.test('the unit waits for the network, and repeats a start that could not listen without a limit', SLOW, async t => {
  for (const line of [
    /^Wants=network-online\.target$/m,
    /^After=.*network-online\.target.* remote-fs\.target$/m,
    /^StartLimitIntervalSec=0$[^]*^\[Service]$/m,
    /^Restart=on-failure\nRestartSec=[1-9]/m,
  ]) {
    t.match(UNIT, line)
  }
  const spec = await service(t)
  const withPassword = { ...spec, files: { ...spec.files, ...PASSWORD_FILE } }
  const occupant = createServer().listen(spec.port, '127.0.0.1')
  await once(occupant, 'listening')
  const failed = await runContainer(withPassword)
  await once(occupant.close(), 'close')
  t.equal(failed.status, 1, 'on-failure needs a status other than 0')
  await t.resolves(startContainer(t, withPassword))
})

t.test('logrotate starts a new log without a signal', needs('logrotate'), async t => {
  const spec = await service(t)
  const server = await startContainer(t, { ...spec, files: { ...spec.files, ...PASSWORD_FILE } })
  const rule = join(spec.root, 'rule')
  const { uid, gid } = userInfo()
  const text = relocated(textOf('deploy/millrace.logrotate'), spec.root).replace('millrace millrace', `${uid} ${gid}`)
  writeFileSync(rule, text, { mode: 0o600 })
  execFileSync('logrotate', ['--force', '--state', join(spec.root, 'state'), rule])
  await server.kill('SIGTERM')
  const log = (ending: string): string => readFileSync(join(spec.root, `var/log/millrace/millrace.${ending}`), 'utf8')
  t.match(log('log.1'), /Ready to accept/)
  t.notMatch(log('log.1'), /SIGTERM/)
  t.match(log('log'), /Received SIGTERM/)
})

/** The system calls that these names and groups stand for. */
function systemCalls(words: readonly string[]): string[] {
  return words.flatMap(word => {
    if (!word.startsWith('@')) return word
    const listing = execFileSync('systemd-analyze', ['syscall-filter', word], { encoding: 'utf8' })
    return systemCalls(listing.match(/(?<=^ +)[@\w-]+$/gm) ?? [])
  })
}

t.test(
  'the filter allows the system calls of the addon',
  { skip: needs('systemd-analyze').skip || needs('nm').skip },
  async t => {
    const addon = join(ROOT, 'native/build/Release/millrace.node')
    const imports = execFileSync('nm', ['--dynamic', '--undefined-only', addon], { encoding: 'utf8' })
    const wrappers = imports.match(/\b(?!syscall@)\w+(?=@GLIBC_)/g)!.map(name => name.replace(/^posix_|(?<=v)64v/, ''))
    const direct = filesIn('native/src', ['.cc']).flatMap(file => textOf(file).match(/(?<=\bSYS_)\w+/g) ?? [])
    const known = new Set(systemCalls(['@known', 'cachestat']))
    const used = [...wrappers, ...direct].map(name => (known.has(name) ? name : name.replace(/64$/, '')))
    t.same(
      ['cachestat', 'fallocate', 'mincore', 'preadv2', 'sched_setattr'].filter(name => !used.includes(name)),
      [],
      'they are found',
    )
    const allowed = new Set(systemCalls(/^SystemCallFilter=(.*)/m.exec(UNIT)![1].split(' ')))
    t.same(
      used.filter(name => known.has(name) && !allowed.has(name)),
      [],
    )
    t.match(UNIT, /^SystemCallErrorNumber=EPERM$/m)
    t.same(textOf('deploy/millrace-host.service').match(/^SystemCall.*/gm), UNIT.match(/^SystemCall.*/gm))
  },
)

t.test('systemd accepts the unit', needs('systemd-analyze'), async t => {
  const unit = join(tempDir(t), 'millrace.service')
  writeFileSync(unit, UNIT.replace('ExecStart=millrace', `ExecStart="${MAIN}"`))
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' })
  t.equal(status, 0, stderr)
  t.notMatch(stderr, 'millrace.service')
})
