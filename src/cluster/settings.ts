// What a node derives from its `cluster-*` directives.

import { networkInterfaces } from 'node:os'
import { UsageError } from '../base/errors.js'
import type { Address } from '../commands/table/replication.js'
import type { Server } from '../commands/table/server.js'
import type { ConfigValues } from '../config/config.js'
import { plainPort } from '../config/plain-port.js'
import { tlsPath } from '../config/tls-options.js'
import type { NodeRecord, ShardRecord } from './records.js'
import type { StoreOptions } from './store.js'

export type Announcement = Pick<NodeRecord, 'host' | 'port' | 'tlsPort' | 'hostname' | 'linkHost'>

const NODE_TIMEOUT_MS_MIN = 100
const LOOPBACK = /^(127\.|::1$|localhost$)/
const WILDCARD = /^(\*|0\.0\.0\.0|::\*?)$/

/** @throws UsageError when the directives do not allow cluster mode */
export function storeOptions(values: ConfigValues): StoreOptions {
  if (values.clusterEtcd === '') throw new UsageError('cluster-enabled needs cluster-etcd URL[,URL...]')
  if (values.replicaof !== '') throw new UsageError('replicaof is not allowed in cluster mode')
  if (values.bind.length === 0 || (plainPort(values) === undefined && values.tlsPort === 0)) {
    throw new UsageError('A cluster node needs a TCP address to bind, and a port')
  }
  if (!values.tlsReplication && (values.tlsCluster || isTlsOnly(values))) {
    throw new UsageError('TLS between the nodes of a cluster needs tls-replication yes')
  }
  if (values.tlsReplication && values.tlsPort === 0)
    throw new UsageError('In a cluster, tls-replication needs tls-port')
  const file = (path: string): string => path && tlsPath(values, path)
  const utf8 = (text: string): string => Buffer.from(text, 'latin1').toString()
  return {
    urls: utf8(values.clusterEtcd),
    name: values.clusterName,
    user: utf8(values.clusterEtcdUser),
    password: utf8(values.clusterEtcdPassword),
    caCertFile: file(values.clusterEtcdCaCertFile),
    certFile: file(values.clusterEtcdCertFile),
    keyFile: file(values.clusterEtcdKeyFile),
  }
}

export function nodeTimeoutMs(values: ConfigValues): number {
  return Math.max(values.clusterNodeTimeout, NODE_TIMEOUT_MS_MIN)
}

/** Counts the primary. */
export function minInSync(values: Pick<ConfigValues, 'clusterMinInSync'>, shard: Pick<ShardRecord, 'nodes'>): number {
  return values.clusterMinInSync || (shard.nodes.length >= 3 ? 2 : 1)
}

export function announcement({ config, tcpPort, users }: Server): Announcement {
  return announcementOf(config.values, tcpPort, users.default.nopass)
}

/** @param nopass whether the default user needs no password */
export function announcementOf(values: ConfigValues, tcpPort: number, nopass: boolean): Announcement {
  return {
    host: values.clusterAnnounceIp || boundHost(values.bind, values.protectedMode && nopass),
    port: values.clusterAnnouncePort || (isTlsOnly(values) ? 0 : tcpPort),
    tlsPort: values.clusterAnnounceTlsPort || values.tlsPort,
    hostname: values.clusterAnnounceHostname,
    ...(values.clusterAnnounceLinkIp !== '' && { linkHost: values.clusterAnnounceLinkIp }),
  }
}

export function linkAddress(values: ConfigValues, node: NodeRecord): Address {
  const port = values.tlsReplication ? node.tlsPort : node.port
  for (const [, announced, host, dialedPort] of values.clusterTestLinkMap.matchAll(/(?:^|,)([^,=]+)=([^,=]+):(\d+)/g)) {
    if (announced === `${node.host}:${port}`) return { host, port: Number(dialedPort) }
  }
  return { host: node.linkHost || node.host, port }
}

function isTlsOnly({ port, tlsPort }: ConfigValues): boolean {
  return port === 0 && tlsPort !== 0
}

/** Prefers an address that other machines can use. */
function boundHost(bind: readonly string[], isLocalOnly: boolean): string {
  const hosts = bind.map(host => host.replace(/^-/, ''))
  const host = hosts.find(one => !LOOPBACK.test(one)) ?? hosts[0] ?? '*'
  if (!WILDCARD.test(host)) return host
  const [family, loopback] = host.includes(':') ? ['IPv6', '::1'] : ['IPv4', '127.0.0.1']
  const interfaces = isLocalOnly ? [] : Object.values(networkInterfaces()).flat()
  return interfaces.find(one => one?.family === family && !one.internal && !one.scopeid)?.address ?? loopback
}
