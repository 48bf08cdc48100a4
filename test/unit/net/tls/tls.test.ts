import { execFile, spawnSync } from 'node:child_process'
import { constants, createPrivateKey } from 'node:crypto'
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import type { ConnectionOptions } from 'node:tls'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import t from 'tap'
import { runMailboxTool } from '../../../../src/cli/admin/mailbox.js'
import { runWorkerCommand } from '../../../../src/cli/admin/worker.js'
import '../../../support/own-process.js'
import { reservePort } from '../../../support/ports.js'
import { RespClient } from '../../../support/resp-client.js'
import { noise } from '../../../support/seeded.js'
import { startServer } from '../../../support/start-server.js'
import { NEEDS_OPENSSL, startTlsServer } from './fixture.js'
import { until } from '../../../support/until.js'

const OK = '+OK\r\n'
const PONG = '+PONG\r\n'
const ANONYMOUS = { cert: undefined, key: undefined }
const TLS12 = { maxVersion: 'TLSv1.2' } as const
const MIB = 1024 * 1024

t.test('TLS', NEEDS_OPENSSL, async t => {
  const { server, port, lines, path, files, identity, options, open } = await startTlsServer(t)
  const admin = open()
  const set = (...pairs: (string | number)[]) => admin.text('CONFIG', 'SET', ...pairs)
  /** The reply to one command on a new connection, and what was negotiated. */
  const probe = async (overrides: ConnectionOptions = {}, command = 'PING') => {
    const client = open(overrides)
    const { socket } = client
    try {
      const [reply] = await client.lines([command])
      const name = socket.getPeerCertificate().subject?.CN
      return {
        reply,
        name,
        cipher: socket.getCipher().name,
        session: socket.getSession(),
        reused: socket.isSessionReused(),
      }
    } catch {
      return { reply: 'refused' }
    } finally {
      client.close()
    }
  }
  const reply = async (overrides?: ConnectionOptions, command?: string) => (await probe(overrides, command)).reply
  const clientCount = () => [...server.sessions()].length
  const initial = server.config.match(['tls-*', 'maxclients', 'client-*-limit', 'requirepass']).flat()
  t.afterEach(() => set(...initial))

  t.test('port 0 opens no plaintext port, and clients are listed by their network address', async t => {
    t.equal(port, server.config.values.tlsPort)
    t.match(await admin.text('CLIENT', 'INFO'), `addr=127.0.0.1:${admin.socket.localPort} laddr=127.0.0.1:${port} `)
    await t.rejects((await RespClient.connect(port)).text('PING'))
  })

  t.test('ioredis sends and receives large values and pipelines', async t => {
    const redis = new Redis({ host: options.host, port, tls: options })
    t.teardown(() => redis.disconnect())
    const value = noise(5 * MIB)
    await redis.set('large', value)
    t.ok(value.equals((await redis.getBuffer('large'))!))
    const counts = Array.from({ length: 500 }, (_, i) => i + 1)
    t.same(await Promise.all(counts.map(() => redis.incr('n'))), counts)
  })

  const hasCli = String(spawnSync('redis-cli', ['--help']).output).includes('--tls')
  t.test('redis-cli connects', { skip: !hasCli && 'no redis-cli with TLS' }, async t => {
    const flags = ['--cacert', path('ca.crt'), '--cert', path('alice.crt'), '--key', path('alice.key')]
    const { stdout } = await promisify(execFile)('redis-cli', ['-u', `rediss://127.0.0.1:${port}`, ...flags, 'PING'])
    t.equal(stdout, 'PONG\n')
  })

  t.test('tls-auth-clients decides about missing and untrusted certificates', async t => {
    const expected = { yes: ['refused', 'refused'], optional: [PONG, 'refused'], no: [PONG, PONG] }
    for (const [mode, replies] of Object.entries(expected)) {
      await set('tls-auth-clients', mode)
      for (const version of [{}, TLS12]) {
        const clients = [{}, ANONYMOUS, identity('stranger')]
        t.same(await Promise.all(clients.map(client => reply({ ...version, ...client }))), [PONG, ...replies], mode)
      }
    }
  })

  t.test('a verified certificate logs in as the enabled user that it names', async t => {
    await admin.lines(['ACL SETUSER alice on +@all', 'ACL SETUSER urn:alice on +@all', 'CONFIG SET requirepass p'])
    t.match(await reply(), /^-NOAUTH/)
    await set('tls-auth-clients-user', 'uri')
    t.equal(await reply({}, 'ACL WHOAMI'), '$9\r\nurn:alice\r\n')
    await set('tls-auth-clients-user', 'CN')
    t.equal(await reply({}, 'ACL WHOAMI'), '$5\r\nalice\r\n')
    t.match(await reply(identity('server')), /^-NOAUTH/)
    t.match(await admin.lines(['ACL LOG', 'INFO stats']), [/reason\r\n\$8\r\ntls-cert\r/, /denied_tls_cert:1\r/])
    await set('tls-auth-clients', 'no')
    t.match(await reply(identity('stranger')), /^-NOAUTH/)
    await admin.lines(['CONFIG SET tls-auth-clients yes', 'ACL SETUSER alice off'])
    t.match(await reply(), /^-NOAUTH/)
  })

  t.test('versions, ciphers and their order follow the configuration', async t => {
    await set('tls-protocols', 'TLSv1.3', 'tls-ciphersuites', 'TLS_CHACHA20_POLY1305_SHA256')
    t.same([await reply(TLS12), (await probe()).cipher], ['refused', 'TLS_CHACHA20_POLY1305_SHA256'])
    const [a, b] = ['ECDHE-ECDSA-AES128-GCM-SHA256', 'ECDHE-ECDSA-AES256-GCM-SHA384']
    await set('tls-protocols', 'tlsv1.2', 'tls-ciphers', `${a}:${b}`)
    t.equal(await reply({ minVersion: 'TLSv1.3' }), 'refused')
    t.equal((await probe({ ciphers: `${b}:${a}` })).cipher, b)
    await set('tls-prefer-server-ciphers', 'yes')
    t.equal((await probe({ ciphers: `${b}:${a}` })).cipher, a)
  })

  t.test('one list serves both cipher directives', async t => {
    const [suite, cipher] = ['TLS_AES_128_GCM_SHA256', 'ECDHE-ECDSA-AES128-GCM-SHA256']
    const list = `${suite}:${cipher}`
    await set('tls-protocols', 'TLSv1.2 TLSv1.3', 'tls-ciphers', list, 'tls-ciphersuites', list)
    t.same([(await probe()).cipher, (await probe(TLS12)).cipher], [suite, cipher])
    t.match(await set('tls-ciphersuites', cipher), /Unable to update TLS configuration/)
  })

  t.test('sessions resume by ticket and by ID, unless caching is off or the CA changed', async t => {
    const byId = { ...TLS12, secureOptions: constants.SSL_OP_NO_TICKET }
    for (const caching of ['no', 'yes']) {
      await set('tls-session-caching', caching, 'tls-session-cache-size', 1)
      for (const client of [{}, TLS12, byId]) {
        const { session } = await probe(client)
        t.equal((await probe({ ...client, session })).reused, caching === 'yes')
      }
    }
    const evicted = (await probe(byId)).session
    await probe(byId)
    t.equal((await probe({ ...byId, session: evicted })).reused, false)
    const { session } = await probe()
    mkdirSync(path('cas'))
    copyFileSync(path('stranger.crt'), path('cas/other.pem'))
    await set('tls-ca-cert-file', '', 'tls-ca-cert-dir', 'cas')
    t.same([await reply({ session }), await reply(identity('stranger'))], ['refused', PONG])
  })

  t.test('certificates are reloaded from the same path, by CONFIG SET and periodically', async t => {
    const install = (name: string) => {
      const format = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'voilà' } as const
      writeFileSync(path('live.pem'), `${identity(name).cert}${createPrivateKey(identity(name).key).export(format)}`)
    }
    install('server')
    t.match(await set('tls-cert-file', 'live.pem', 'tls-key-file', 'live.pem'), /Unable to update TLS/)
    t.equal(await set('tls-cert-file', 'live.pem', 'tls-key-file', 'live.pem', 'tls-key-file-pass', 'voil\xc3\xa0'), OK)
    install('alice')
    t.equal((await probe()).name, 'server')
    await set('tls-cert-file', 'live.pem', 'tls-auto-reload-interval', 1)
    t.equal((await probe()).name, 'alice')
    install('server')
    await until(() => lines.some(line => line.includes('TLS certificates reloaded')))
    t.equal((await probe()).name, 'server')
  })

  t.test('an invalid setting changes nothing', async t => {
    const invalid = `cert-file=missing cert-file=alice.crt key-file=. ca-cert-file= ca-cert-file=ca.key protocols=SSLv3
      ciphers=nonsense ciphersuites=TLS_NONSENSE dh-params-file=ca.crt ca-cert-dir=missing`
    const before = server.config.match(['*'])
    for (const pair of invalid.split(/\s+/)) {
      t.match(await set('hz', 20, ...`tls-${pair}`.split('=')), /Unable to update TLS configuration/, pair)
    }
    const taken = await reservePort()
    t.match(await set('port', taken, 'tls-port', taken, 'tls-auth-clients', 'no'), /Unable to listen/)
    t.same(server.config.match(['*']), before)
    t.same([server.tcpPort, await reply(), await reply(ANONYMOUS)], [port, PONG, 'refused'])
  })

  t.test('the port moves, and switching TLS off opens no plaintext port', async t => {
    const other = await reservePort()
    t.equal(await set('tls-port', other), OK)
    t.equal(await reply({ port: other }), PONG)
    t.equal(await set('tls-port', 0), OK)
    t.equal(server.tcpPort, 0)
  })

  t.test('the last replies arrive before the connection closes', async t => {
    const halfClosed = open()
    halfClosed.socket.end('PING\r\n')
    t.equal(String(await halfClosed.closed()), PONG)
    t.equal((await open().lines(['GET large', 'QUIT']))[1], OK)
    t.match(await reply({}, '*x'), /^-ERR Protocol error/)
    await set('maxclients', 1)
    t.equal(await reply(), '-ERR max number of clients reached\r\n')
  })

  t.test('unread output counts against the output limit, and input against the query limit', async t => {
    await set('client-output-buffer-limit', 'pubsub 1mb 0 0', 'client-query-buffer-limit', '1mb')
    const subscriber = open()
    await subscriber.text('SUBSCRIBE', 'c')
    subscriber.socket.pause()
    let sent = 0
    while (sent < 400 && (await admin.text('PUBLISH', 'c', Buffer.alloc(MIB / 4))) === ':1\r\n') sent++
    t.ok(sent < 400, 'the subscriber was closed')
    subscriber.close()
    await t.rejects(open().text('SET', 'k', Buffer.alloc(3 * MIB)))
  })

  t.test('clients that leave at any stage free their descriptors', async t => {
    await until(() => clientCount() === 1)
    const descriptors = () => readdirSync('/proc/self/fd').length
    const before = descriptors()
    for (let i = 0; i < 10; i++) {
      const [reset, silent, blocked] = [await RespClient.connect(port), await RespClient.connect(port), open()]
      reset.socket.resetAndDestroy()
      silent.socket.end()
      blocked.send('BLPOP none 0\r\n')
      await reply(identity('stranger'))
      blocked.close()
    }
    await until(() => descriptors() < before + 5 && clientCount() === 1)
    t.equal(server.blockedCount, 0)
  })

  t.test('tools take a URL and report why a connection failed', async t => {
    await admin.lines(['CONFIG SET requirepass p@ss', 'XGROUP CREATE jobs mailers $ MKSTREAM'])
    let printed = ''
    const output = { out: (text: string) => (printed += text), err: () => undefined }
    const ca = ['--cacert', path('ca.crt')]
    const flags = [...ca, '--cert', path('alice.crt'), '--cert-key', path('alice.key')]
    const at = `127.0.0.1:${port}`
    await runWorkerCommand([`rediss://:p%40ss@${at}`, '-n', '1', ...flags], output)
    t.match(printed, 'mailers')
    const failures: [string[], RegExp][] = [
      [[`rediss://${at}`, ...flags], /NOAUTH/],
      [[`rediss://default:wrong@${at}`, ...flags], /WRONGPASS/],
      [[`rediss://p%40ss@${at}/99`, ...flags], /DB index is out of range/],
      [[`rediss://${at}`], /self.signed|unable to verify/],
      [[`rediss://${at}`, ...ca], /certificate/],
      [[`redis://${at}`], /rediss:/],
      [[`redis://${at}`, ...ca], /need a rediss:/],
      [[`redis://:secret@${at}/x`], /^a server URL is (?!.*secret)/],
    ]
    for (const [args, message] of failures) {
      await t.rejects(runWorkerCommand(['-n', '1', '--url', ...args], output), { name: 'UsageError', message })
      await t.rejects(runMailboxTool(['show', '--shard', '1', ...args], output), { name: 'UsageError', message })
    }
  })

  t.test('the built server takes a MIGRATE, and a new client can kill a busy script', async t => {
    const args = ['--tls-cert-file', files.tlsCertFile, '--tls-key-file', files.tlsKeyFile, '--lua-time-limit', '1']
    args.push('--tls-ca-cert-file', files.tlsCaCertFile, '--tls-port', String(await reservePort()))
    const other = await startServer({ args })
    t.teardown(() => other.kill9().then(other.stop))
    const there = { port: other.port }
    const migrate = () => admin.text('MIGRATE', '127.0.0.1', other.port, 'n', 0, 60_000)
    await set('tls-cluster', 'yes', 'tls-client-cert-file', 'stranger.crt', 'tls-client-key-file', 'stranger.key')
    t.match(await migrate(), /^-IOERR/)
    await set('tls-client-cert-file', '', 'tls-client-key-file', '', 'tls-ca-cert-file', 'stranger.crt')
    t.match(await migrate(), /^-IOERR/)
    await set('tls-ca-cert-file', 'ca.crt', 'tls-expected-peer-name', 'other.example')
    t.match(await migrate(), /^-IOERR/)
    t.match(await admin.text('CONFIG', 'SET', 'tls-groups', 'nonsense'), /^-ERR/)
    await set('tls-expected-peer-name', 'other.example 127.0.0.1', 'tls-groups', 'X25519')
    t.same([await migrate(), await reply(there, 'GET n')], [OK, '$3\r\n500\r\n'])

    const script = open(there).text('EVAL', 'while true do end', 0)
    await until(async () => (await reply(there)).startsWith('-BUSY'))
    t.equal(await reply(there, 'SCRIPT KILL'), OK)
    t.match(await script, /killed/)
    const handshaking = await RespClient.connect(other.port)
    t.equal(await other.stop(), 0)
    await handshaking.closed()
  })
})
