// The address under which a client is told to reach a node.

import type { ConfigValues } from '../../config/config.js'
import type { NodeView } from '../table/cluster.js'
import type { Session } from '../table/session.js'

/** Empty for `unknown-endpoint`, which tells clients to keep the host that they already use. */
export function endpointOf(values: ConfigValues, ip: string, hostname: string): string {
  const type = values.clusterPreferredEndpointType
  if (type === 'hostname') return hostname || '?'
  return type === 'ip' ? ip : ''
}

/** Of the kind that the client is connected to, if the node has one. */
export function portFor(session: Session, { port, tlsPort }: Pick<NodeView, 'port' | 'tlsPort'>): number {
  return session.usesTls === true ? tlsPort || port : port || tlsPort
}
