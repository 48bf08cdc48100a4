// Throwaway certificates made with the openssl command, and an in-process server that uses them.

import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import type { ConfigValues } from '../../../../src/config/config.js'
import { startInProcess } from '../../../support/in-process.js'
import { reservePort } from '../../../support/ports.js'
import { RespClient } from '../../../support/resp-client.js'
import { tempDir } from '../../../support/temp-dir.js'
import type { Teardown } from '../../../support/temp-dir.js'

export const NEEDS_OPENSSL = { skip: spawnSync('openssl', ['version']).status !== 0 && 'openssl is not installed' }

/** NAME.crt and NAME.key for ca; server and alice, signed by it; and stranger, a self-signed "alice". */
export function makeCertificates(dir: string): void {
  const make = (name: string, commonName: string, more = ''): void => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`
    const names = `-subj /CN=${commonName} -addext subjectAltName=IP:127.0.0.1,URI:urn:${commonName}`
    execFileSync('openssl', `req -x509 ${key} ${names} -out ${name}.crt${more}`.split(' '), { cwd: dir, stdio: 'pipe' })
  }
  make('ca', 'ca')
  make('stranger', 'alice')
  for (const name of ['server', 'alice']) make(name, name, ' -CA ca.crt -CAkey ca.key')
}

export async function startTlsServer(t: Teardown, more: Partial<ConfigValues> = {}) {
  const dir = tempDir(t)
  makeCertificates(dir)
  const path = (name: string) => join(dir, name)
  const identity = (name: string) => ({
    cert: readFileSync(path(`${name}.crt`)),
    key: readFileSync(path(`${name}.key`)),
  })
  const files = { tlsCertFile: path('server.crt'), tlsKeyFile: path('server.key'), tlsCaCertFile: path('ca.crt') }
  const running = await startInProcess(t, dir, { ...files, tlsPort: await reservePort(), ...more })
  const options = { host: '127.0.0.1', port: running.port, ca: readFileSync(path('ca.crt')), ...identity('alice') }
  const open = (overrides: ConnectionOptions = {}) => {
    const client = new RespClient(connect({ ...options, ...overrides }))
    t.teardown(() => client.close())
    return client as RespClient & { socket: TLSSocket }
  }
  return { ...running, path, files, identity, options, open }
}
