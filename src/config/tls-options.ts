// Turns the tls-* directives into options for node:tls. Each call reads and validates the files again. The server's
// options are plain data, so they can be posted to another thread.

import { constants, createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { isIP } from 'node:net'
import { join, resolve } from 'node:path'
import { checkServerIdentity, createSecureContext, DEFAULT_CIPHERS } from 'node:tls'
import type { ConnectionOptions, SecureContextOptions, SecureVersion, TlsOptions } from 'node:tls'
import { UsageError } from '../base/errors.js'
import { systemReason } from './config-file.js'
import type { ConfigValues } from './config-options.js'

/** Oldest first, each with the flag that disables it. */
const VERSIONS: readonly (readonly [SecureVersion, number])[] = [
  ['TLSv1', constants.SSL_OP_NO_TLSv1],
  ['TLSv1.1', constants.SSL_OP_NO_TLSv1_1],
  ['TLSv1.2', constants.SSL_OP_NO_TLSv1_2],
  ['TLSv1.3', constants.SSL_OP_NO_TLSv1_3],
]
const CERTIFICATE = /-----BEGIN (?:TRUSTED )?CERTIFICATE-----[^-]+-----END (?:TRUSTED )?CERTIFICATE-----/g

/**
 * For tls.createServer and https.createServer. Under `tls-auth-clients optional` Node accepts an invalid certificate,
 * so the caller must close a socket that has a peer certificate and is not `authorized`.
 * @throws UsageError
 */
export function serverTlsOptions(values: ConfigValues): TlsOptions {
  const { tlsAuthClients, tlsDhParamsFile } = values
  const common = protocolOptions(values)
  return validated({
    ...common,
    ...identity(values, 'tls', values.tlsCertFile, values.tlsKeyFile, values.tlsKeyFilePass),
    ca: authorities(values, tlsAuthClients !== 'no'),
    requestCert: tlsAuthClients !== 'no',
    rejectUnauthorized: tlsAuthClients === 'yes',
    honorCipherOrder: values.tlsPreferServerCiphers,
    dhparam: tlsDhParamsFile === '' ? 'auto' : dhParameters(values),
    sessionTimeout: values.tlsSessionCacheTimeout,
    secureOptions: common.secureOptions | (values.tlsSessionCaching ? 0 : constants.SSL_OP_NO_TICKET),
  })
}

/**
 * For tls.connect to another server. As in Redis, its certificate must come from the configured CA, and the host that
 * was dialled does not matter. @throws UsageError
 */
export function outgoingTlsOptions(values: ConfigValues, host: string): ConnectionOptions {
  return validated({
    ...protocolOptions(values),
    ...clientIdentity(values),
    ca: authorities(values, true),
    servername: isIP(host) === 0 ? host : undefined,
    rejectUnauthorized: true,
    checkServerIdentity: peerCheck(values.tlsExpectedPeerName),
  })
}

/** @param names those of tls-expected-peer-name */
export function peerCheck(names: readonly string[]): ConnectionOptions['checkServerIdentity'] {
  return (_host, certificate) => {
    if (names.length === 0 || names.some(name => checkServerIdentity(name, certificate) === undefined)) return undefined
    return new Error('the certificate has none of the names of tls-expected-peer-name')
  }
}

/** For the link to a primary; undefined when it is not encrypted. @throws UsageError */
export function replicationTlsOptions(values: ConfigValues, host: string): ConnectionOptions | undefined {
  return values.tlsReplication ? outgoingTlsOptions(values, host) : undefined
}

/** Redis resolves against `dir`, which is its working directory. Here the two may differ, so both are tried. */
export function tlsPath({ dir }: ConfigValues, path: string): string {
  return existsSync(resolve(dir, path)) ? resolve(dir, path) : resolve(path)
}

function protocolOptions(values: ConfigValues): SecureContextOptions & { secureOptions: number } {
  const wanted = (values.tlsProtocols.length > 0 ? values.tlsProtocols : ['TLSv1.2', 'TLSv1.3']).map(word => {
    const known = VERSIONS.find(([version]) => version.toLowerCase() === word.toLowerCase())
    if (known === undefined) throw new UsageError(`tls-protocols: '${word}' is not TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3`)
    return known
  })
  let secureOptions = constants.SSL_OP_NO_RENEGOTIATION
  for (const version of VERSIONS) if (!wanted.includes(version)) secureOptions |= version[1]
  // Node takes both lists as one, and tells the suites of TLS 1.3 by their prefix.
  const isSuite = (name: string): boolean => name.startsWith('TLS_')
  const defaults = DEFAULT_CIPHERS.split(':')
  // As in Redis, each directive passes over the other's names, so that one list can serve both.
  const suites = (values.tlsCiphersuites === '' ? defaults : values.tlsCiphersuites.split(':')).filter(isSuite)
  if (suites.length === 0) throw new UsageError('tls-ciphersuites: the name of a TLS 1.3 suite begins with TLS_')
  const ciphers = (values.tlsCiphers === '' ? defaults : values.tlsCiphers.split(':')).filter(name => !isSuite(name))
  if (ciphers.length === 0) throw new UsageError('tls-ciphers: TLS 1.3 suites belong in tls-ciphersuites')
  const minVersion = VERSIONS.find(version => wanted.includes(version))![0]
  const groups = values.tlsGroups === '' ? {} : { ecdhCurve: values.tlsGroups }
  return { minVersion, maxVersion: 'TLSv1.3', secureOptions, ciphers: [...suites, ...ciphers].join(':'), ...groups }
}

function clientIdentity(values: ConfigValues): SecureContextOptions {
  const { tlsClientCertFile, tlsClientKeyFile, tlsCertFile } = values
  if (tlsClientCertFile !== '' || tlsClientKeyFile !== '') {
    return identity(values, 'tls-client', tlsClientCertFile, tlsClientKeyFile, values.tlsClientKeyFilePass)
  }
  return tlsCertFile === '' ? {} : identity(values, 'tls', tlsCertFile, values.tlsKeyFile, values.tlsKeyFilePass)
}

function identity(
  values: ConfigValues,
  prefix: string,
  certFile: string,
  keyFile: string,
  password: string,
): SecureContextOptions {
  const cert = load(values, `${prefix}-cert-file`, certFile, path => certificatesIn([path]))
  const key = load(values, `${prefix}-key-file`, keyFile, path => {
    const parsed = createPrivateKey({ key: readPem(path), passphrase: Buffer.from(password, 'latin1') })
    if (!new X509Certificate(cert).checkPrivateKey(parsed)) throw new Error('the key does not match the certificate')
    return parsed.export({ type: 'pkcs8', format: 'pem' })
  })
  return { cert, key }
}

/** Always a list: without one, Node would trust the public CAs. */
function authorities(values: ConfigValues, required: boolean): string[] {
  const { tlsCaCertFile: file, tlsCaCertDir: directory } = values
  const found: string[] = []
  if (file !== '') found.push(load(values, 'tls-ca-cert-file', file, path => certificatesIn([path])))
  if (directory !== '') found.push(load(values, 'tls-ca-cert-dir', directory, path => certificatesIn(caFiles(path))))
  if (required && found.length === 0) {
    throw new UsageError('tls-auth-clients, tls-replication and tls-cluster need tls-ca-cert-file or tls-ca-cert-dir')
  }
  return found
}

/** In a directory indexed by `openssl rehash`, only the indexed certificates are trusted. */
function caFiles(directory: string): string[] {
  const names = readdirSync(directory)
  const indexed = names.filter(name => /^[0-9a-f]{8}\.\d+$/.test(name))
  const paths = (indexed.length > 0 ? indexed : names).map(name => join(directory, name))
  return paths.filter(path => statSync(path, { throwIfNoEntry: false })?.isFile())
}

function certificatesIn(paths: readonly string[]): string {
  const blocks = paths.flatMap(path => readPem(path).match(CERTIFICATE) ?? [])
  if (blocks.length === 0) throw new Error('no PEM certificate found')
  // Node would skip a corrupt CA certificate silently.
  for (const block of blocks) void new X509Certificate(block)
  return blocks.join('\n')
}

function dhParameters(values: ConfigValues): string {
  return load(values, 'tls-dh-params-file', values.tlsDhParamsFile, path => {
    const text = readPem(path)
    if (!text.includes('DH PARAMETERS-----')) throw new Error('no PEM DH parameters found')
    return text
  })
}

const PEM_BYTES_MAX = 16 * 1024 * 1024

/** CONFIG SET can name any path, and reading a pipe or a device may never end. */
function readPem(path: string): string {
  const stats = statSync(path)
  if (!stats.isFile() || stats.size > PEM_BYTES_MAX) throw new Error('not a regular file of at most 16 MiB')
  return readFileSync(path, 'latin1')
}

function load<T>(values: ConfigValues, directive: string, path: string, read: (path: string) => T): T {
  if (path === '') throw new UsageError(`TLS needs ${directive}`)
  try {
    return read(tlsPath(values, path))
  } catch (error) {
    throw new UsageError(`cannot load ${directive} '${path}': ${systemReason(error).replace(/^Error: /, '')}`)
  }
}

function validated<T extends SecureContextOptions>(options: T): T {
  try {
    createSecureContext(options)
    return options
  } catch (error) {
    throw new UsageError(`invalid TLS configuration: ${(error as Error).message}`)
  }
}
