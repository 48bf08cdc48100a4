// Three copies of one stream on Millrace, on Redis under WAIT 2 and on NATS JetStream, for the cluster benchmark.
// All are loaded with ready-made bytes, so that no client library is measured.

import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import { jetstreamManager, StorageType } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { NodeClient } from '../../test/cluster/client.js'
import { until } from '../../test/cluster/harness.js'
import type { TestCluster } from '../../test/cluster/harness.js'
import { reservePort } from '../../test/support/ports.js'
import type { Teardown } from '../../test/support/temp-dir.js'
import { NatsServer } from '../harness/nats.js'
import { Peer } from '../harness/peer.js'
import { encode, WireClient } from '../harness/wire-client.js'

export interface Producer {
  /** Sends one pipeline, and resolves when all of it is acknowledged. */
  send(): Promise<void>
  close(): void
}

export interface System {
  readonly name: string
  /** The one that takes the writes is first. */
  readonly pids: readonly number[]
  producer(pipeline: number): Promise<Producer>
  /** Empties the stream, and resolves with how many entries it had. */
  drain(): Promise<number>
}

export const KEY = 's'
const BODY = 'x'.repeat(100)

function respSystem(t: Teardown, name: string, port: number, pids: number[], waits: boolean): System {
  const control = new NodeClient(port)
  t.teardown(() => control.close())
  return {
    name,
    pids,
    async producer(pipeline) {
      const client = await WireClient.connect(port)
      const commands = Array.from({ length: pipeline }, () => encode('XADD', KEY, '*', 'f', BODY))
      if (waits) commands.push(encode('WAIT', 2, 0))
      const bytes = Buffer.concat(commands)
      return { send: () => client.send(bytes, commands.length), close: () => client.close() }
    },
    drain: () => control.call<number>('XTRIM', KEY, 'MAXLEN', 0),
  }
}

export async function millraceSystem(t: Teardown, cluster: TestCluster): Promise<System> {
  const nodes = cluster.nodesOf(await cluster.shardOf(KEY))
  const pids = [...nodes, ...cluster.etcd.members].map(({ pid }) => pid!)
  return respSystem(t, 'Millrace', nodes[0].port, pids, false)
}

export async function redisSystem(t: Teardown): Promise<System> {
  const peers: Peer[] = []
  while (peers.length < 3) {
    const role = peers.length === 0 ? '--repl-diskless-sync-delay 0' : `--replicaof 127.0.0.1 ${peers[0].port}`
    const peer = new Peer('redis', 'everysec', role.split(' '))
    t.teardown(() => peer.remove())
    await peer.start()
    peers.push(peer)
  }
  const client = new NodeClient(peers[0].port)
  await client.call('WAIT', 2, 0)
  const info = await client.call<string>('INFO', 'server')
  client.close()
  const [, product, version] = /(valkey)_version:(\S+)/.exec(info) ?? /(redis)_version:(\S+)/.exec(info)!
  const pids = peers.map(({ pid }) => pid)
  return respSystem(t, `${product === 'redis' ? 'Redis' : 'Valkey'} ${version}, WAIT 2`, peers[0].port, pids, true)
}

export async function jetStreamSystem(t: Teardown, program: string): Promise<System> {
  const routes = (await Promise.all([0, 1, 2].map(() => reservePort()))).map(port => `nats://127.0.0.1:${port}`)
  const servers = routes.map((route, i) => {
    const server = new NatsServer(program, `-n n${i} --cluster_name c --cluster ${route} --routes ${routes}`.split(' '))
    t.teardown(() => server.remove())
    return server
  })
  await Promise.all(servers.map(server => server.start()))
  const connection = await connect({ servers: `127.0.0.1:${servers[0].port}` })
  t.teardown(() => connection.close())
  const { streams } = await until('JetStream has a leader', () => jetstreamManager(connection))
  const config = { name: KEY, subjects: [KEY], storage: StorageType.File, num_replicas: 3 }
  const leaderName = await until('the stream has a leader', async () => (await streams.add(config)).cluster?.leader)
  const leader = servers.findIndex((_, i) => `n${i}` === leaderName)
  return {
    name: `JetStream ${connection.info?.version}, 3 replicas`,
    pids: [...new Set([servers[leader], ...servers])].map(({ pid }) => pid),
    producer: pipeline => natsProducer(servers[leader].port, pipeline),
    drain: async () => (await streams.purge(KEY)).purged,
  }
}

async function natsProducer(port: number, pipeline: number): Promise<Producer> {
  const socket = connectTcp({ host: '127.0.0.1', port, noDelay: true }).setEncoding('latin1')
  await once(socket, 'data')
  const inbox = `ack.${socket.localPort}`
  const bytes = Buffer.from(`PUB ${KEY} ${inbox} ${BODY.length}\r\n${BODY}\r\n`.repeat(pipeline))
  let partial = ''
  let batch: { left: number; resolve(): void; reject(error: Error): void }
  socket.write(`CONNECT {"verbose":false}\r\nSUB ${inbox} 1\r\n`)
  socket.on('data', (text: string) => {
    const lines = (partial + text).split('\r\n')
    partial = lines.pop()!
    for (const line of lines) {
      if (line === 'PING') socket.write('PONG\r\n')
      else if (line.startsWith('{"error') || line.startsWith('-ERR')) batch.reject(new Error(line))
      else if (line.startsWith('{') && --batch.left === 0) batch.resolve()
    }
  })
  return {
    send() {
      socket.write(bytes)
      return new Promise((resolve, reject) => (batch = { left: pipeline, resolve, reject }))
    },
    close: () => void socket.destroy(),
  }
}
