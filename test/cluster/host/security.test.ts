// A host with ACL users and TLS only.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { needsEtcd, until } from '../harness.js'
import { isRunning, TestHost } from './fixture.js'

const USERS = `user default off
user app on >app-secret ~* &* +@all
user shards on >link-secret &* +ping +info +cluster +slotmove +psync +replconf
`

t.test(
  'shards move slots over TLS, as a user with few rights',
  { ...SLOW, skip: needsEtcd.skip || NEEDS_OPENSSL.skip },
  async t => {
    const host = await TestHost.reserve(t)
    mkdirSync(host.dir)
    makeCertificates(host.dir)
    writeFileSync(join(host.dir, 'users.acl'), USERS)
    const [ca, cert, key] = ['ca.crt', 'alice.crt', 'alice.key'].map(name => readFileSync(join(host.dir, name)))
    const client = { username: 'app', password: 'app-secret', tls: { ca, cert, key } }
    const files = '--tls-cert-file server.crt --tls-key-file server.key --tls-ca-cert-file ca.crt --aclfile users.acl'
    const args = `${files} --port 0 --tls-port ${host.port} --masteruser shards`.split(' ')
    host.through = ['env', 'MILLRACE_DEFAULT_MASTERAUTH=wrong']
    await t.rejects(host.start(1, args), /WRONGPASS.*log in with masteruser and masterauth/)

    host.through = ['env', 'MILLRACE_DEFAULT_MASTERAUTH=link-secret']
    await host.start(1, args)
    await host.write(client)
    await host.stop()
    const [pidfile, logfile] = ['m.pid', 'm.log'].map(name => join(host.dir, name))
    const daemon = `--daemonize yes --pidfile ${pidfile} --logfile ${logfile}`
    const http = `--http-tls yes --http-port ${host.httpPort}`
    await host.start(2, [...args, ...`${daemon} ${http}`.split(' ')], /Running in the background/)
    const pid = Number(readFileSync(pidfile, 'latin1'))
    t.teardown(() => void (isRunning(pid) && process.kill(pid, 'SIGKILL')))
    await host.balanced(2)
    t.same(await host.lengths(client), [1])
    const options = {
      host: '127.0.0.1',
      port: host.httpPort,
      path: '/metrics',
      auth: 'app:app-secret',
      agent: false,
      ca,
      cert,
      key,
    }
    const metrics = await new Promise<string>((resolve, reject) =>
      get(options, reply => resolve(text(reply))).on('error', reject),
    )
    t.match(metrics, /^millrace_keys{shard="1",db="0"} [1-9]/m)
    t.notMatch(
      readFileSync(`/proc/${readFileSync(join(host.dir, 'm-shard-1.pid'), 'latin1').trim()}/environ`, 'utf8'),
      'secret',
    )
    process.kill(pid)
    await until('the daemon has ended', () => !isRunning(pid))
    t.match(readFileSync(logfile, 'utf8'), /The slots are spread over 2 shards[^]*The host has stopped/)
    t.match(readFileSync(join(host.dir, 'm-shard-1.log'), 'utf8'), /bye bye/)
  },
)
