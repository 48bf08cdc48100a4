// Renewed certificates, and etcd setups whose JSON gateway cannot be used.

import { execFileSync } from 'node:child_process'
import { copyFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { EtcdClient } from '../../../src/cluster/etcd/client.js'
import type { EtcdOptions } from '../../../src/cluster/etcd/gateway.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, startEtcd, until } from '../harness.js'

const skip = needsEtcd.skip || NEEDS_OPENSSL.skip

function open(t: Test, options: EtcdOptions): EtcdClient {
  const client = new EtcdClient({ timeoutMs: 60_000, ...options })
  t.teardown(() => client.close())
  return client
}

function failsWith(client: EtcdClient, pattern: RegExp): Promise<boolean> {
  return until(`a request fails with ${pattern}`, () =>
    client.revision('x').then(
      () => false,
      (error: Error) => pattern.test(error.message) || Promise.reject(error),
    ),
  )
}

function certificates(t: Test) {
  const dir = tempDir(t)
  makeCertificates(dir)
  const path = (name: string): string => join(dir, name)
  const openssl = (line: string, input?: Buffer) =>
    execFileSync('openssl', line.split(' '), { cwd: dir, input, stdio: 'pipe' })
  return {
    path,
    reissue: (name: string, options: string) => {
      const request = openssl(`req -new -key ${name}.key -subj /CN=${name}`)
      openssl(`x509 -req -CA ca.crt -CAkey ca.key ${options}`, request)
    },
    startEtcd: (certificate: string) => {
      const files = ['--cert-file', path(certificate), '--key-file', path('server.key')]
      const args = [...files, '--client-cert-auth', '--trusted-ca-file', path('ca.crt')]
      return startEtcd(t, { scheme: 'https', args })
    },
  }
}

t.test('a running client uses certificates that were replaced in place', { skip }, async t => {
  const { path, reissue, startEtcd } = certificates(t)
  const { urls, members } = await startEtcd('server.crt')
  const [caCertFile, certFile, keyFile] = ['own-ca.crt', 'own.crt', 'own.key'].map(path)
  reissue('alice', '-days 0 -out own.crt')
  copyFileSync(path('alice.key'), keyFile)
  copyFileSync(path('stranger.crt'), caCertFile)
  const client = open(t, { urls, caCertFile, certFile, keyFile })
  t.ok(await failsWith(client, /unable to verify|self-signed/))
  copyFileSync(path('ca.crt'), caCertFile)
  t.ok(await failsWith(client, /a client certificate .* that has not expired/), 'the new CA is used')
  copyFileSync(path('alice.crt'), certFile)
  t.equal(await client.revision('x'), 1, 'the next request has the renewed certificate')

  for (const [what, spoil, complaint] of [
    ['a key of another certificate', () => copyFileSync(path('server.key'), keyFile), /Cannot use the client cert/],
    ['a missing file', () => rmSync(certFile), /Cannot read a TLS file/],
  ] as const) {
    spoil()
    t.throws(() => open(t, { urls, caCertFile, certFile, keyFile }), complaint, `${what} is refused at the start`)
    await members[0].kill()
    await failsWith(client, complaint)
    await members[0].start()
    t.equal(await until(() => client.revision('x')), 1, `${what} leaves the previous files in use`)
  }
})

t.test("the error names the usage that etcd's own certificate lacks", { skip }, async t => {
  const { path, reissue, startEtcd } = certificates(t)
  writeFileSync(path('usage.cnf'), 'extendedKeyUsage=serverAuth\nsubjectAltName=IP:127.0.0.1\n')
  reissue('server', '-extfile usage.cnf -out narrow.crt')
  const { urls } = await startEtcd('narrow.crt')
  const client = open(t, { urls, caCertFile: path('ca.crt'), certFile: path('alice.crt'), keyFile: path('alice.key') })
  t.ok(await failsWith(client, /extended key usage clientAuth/))
})

t.test('the error says how to turn on a gateway that is off', needsEtcd, async t => {
  const { urls } = await startEtcd(t, { args: ['--enable-grpc-gateway=false'] })
  t.ok(await failsWith(open(t, { urls }), /404 .* enable-grpc-gateway: true/))
})
