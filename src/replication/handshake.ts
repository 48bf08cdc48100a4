// Connects to a primary and does everything that precedes PSYNC.

import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Address } from '../commands/table/replication.js'
import type { ConfigValues } from '../config/config.js'
import { replicationTlsOptions } from '../config/tls-options.js'
import { DATA_FORMAT_VERSION } from '../storage/data-directory.js'
import { LinkSocket } from './link-socket.js'
import type { LinkParts } from './parts.js'

/** Valkey sends hashes with field expiry only to replicas that announce at least this version. */
const VALKEY_VERSION = '9.1.0'

export function openSocket(parts: LinkParts, { host, port }: Address): LinkSocket {
  const options = replicationTlsOptions(parts.config.values, host)
  if (options === undefined) return new LinkSocket(parts, connect({ host, port }))
  return new LinkSocket(parts, connectTls({ host, port, ...options }))
}

export async function authenticate({ masterauth, masteruser }: ConfigValues, socket: LinkSocket): Promise<void> {
  if (masterauth === '') return
  const reply = await socket.call(masteruser === '' ? ['AUTH', masterauth] : ['AUTH', masteruser, masterauth])
  if (reply !== '+OK') throw new Error(`Unable to AUTH to MASTER: ${reply.replaceAll(masterauth, '(redacted)')}`)
}

/** Resolves with whether the primary is Millrace. */
export async function handshake({ config, executor }: LinkParts, socket: LinkSocket): Promise<boolean> {
  const { replicaAnnounceIp, replicaAnnouncePort, tlsReplication, tlsPort } = config.values
  await authenticate(config.values, socket)
  const port = replicaAnnouncePort || (tlsReplication && tlsPort) || executor.server.tcpPort
  const reply = await socket.call(['REPLCONF', 'listening-port', port])
  if (reply !== '+OK') throw new Error(`the primary answered: ${reply}`)
  if (replicaAnnounceIp !== '') await socket.call(['REPLCONF', 'ip-address', replicaAnnounceIp])
  // A primary of 1.5.0 sends holes only on request.
  if ((await socket.call(['REPLCONF', 'millrace', DATA_FORMAT_VERSION, 'capa', 'holes'])) === '+OK') return true
  await socket.call(['REPLCONF', 'capa', 'eof', 'capa', 'psync2'])
  await socket.call(['REPLCONF', 'version', VALKEY_VERSION])
  return false
}

/** Asks the primary to scrub its store. It may be gone, so no answer matters. */
export async function reportBadCopy({ config }: LinkParts, open: () => LinkSocket): Promise<void> {
  let socket: LinkSocket | undefined
  try {
    await authenticate(config.values, (socket = open()))
    await socket.call(['REPLCONF', 'bad-copy', 1])
  } catch {
    // The next bad copy is reported again.
  } finally {
    socket?.close('the bad copy was reported')
  }
}
