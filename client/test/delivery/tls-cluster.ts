// A cluster of three TLS nodes in front of one server. A test chooses each node's certificate, or takes the node down.
// A node also answers as a sentinel, which names the server itself.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { createSecureContext, TLSSocket } from 'node:tls'
import type { SecureContext } from 'node:tls'
import Parser from 'redis-parser'
import type { Test } from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { startInProcess } from '../../../test/support/in-process.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { makeCertificates } from '../../../test/unit/net/tls/fixture.js'

export type Certificate = 'server' | 'stranger' | 'expired' | 'misnamed'

const host = '127.0.0.1'
const SLOTS_PER_SHARD = 8192
const CA_CONFIG = '[ca]\ndefault_ca=own\n[own]\ndatabase=index\nrand_serial=yes\npolicy=p\n[p]\ncommonName=supplied\n'

function makeAllCertificates(dir: string): void {
  const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd: dir, stdio: 'pipe' })
  const request = (name: string) =>
    `req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -subj /CN=${name}`
  makeCertificates(dir)
  openssl(`${request('misnamed')} -x509 -CA ca.crt -CAkey ca.key -out misnamed.crt`)
  // Before OpenSSL 3.4, only `ca` can set a date in the past.
  writeFileSync(join(dir, 'ca.cnf'), CA_CONFIG)
  writeFileSync(join(dir, 'index'), '')
  openssl(`${request('expired')} -out expired.csr`)
  const signer = 'ca -batch -config ca.cnf -cert ca.crt -keyfile ca.key -md sha256 -outdir .'
  openssl(`${signer} -startdate 200101000000Z -enddate 200102000000Z -in expired.csr -out expired.crt`)
}

function resp(value: unknown): string {
  if (Array.isArray(value)) return `*${value.length}\r\n${value.map(resp).join('')}`
  return typeof value === 'number' ? `:${value}\r\n` : `$${String(value).length}\r\n${value}\r\n`
}

class TlsNode {
  /** For new connections. */
  state: Certificate | 'down' = 'server'
  accepted = 0
  readonly #sockets = new Set<Socket>()
  readonly server = createServer({ noDelay: true }, socket => this.#accept(socket))

  constructor(private readonly cluster: TlsCluster) {}

  get address(): { host: string; port: number } {
    return { host, port: (this.server.address() as AddressInfo).port }
  }

  restart(state: TlsNode['state']): void {
    this.state = state
    for (const socket of this.#sockets) socket.destroy()
  }

  #accept(socket: Socket): void {
    this.accepted++
    if (this.state === 'down') return void socket.destroy()
    const near = new TLSSocket(socket, { isServer: true, secureContext: this.cluster.contextOf(this.state) })
    const far = connect({ host, port: this.cluster.serverPort, noDelay: true })
    const reset = (): void => void (near.destroy(), far.destroy(), this.#sockets.delete(near))
    this.#sockets.add(near)
    for (const one of [near, far]) one.on('error', reset).on('close', reset)
    // The server itself sends the node's own replies, which keeps all replies in order.
    const returnReply = (words: string[]) => far.write(resp(this.#inPlaceOf(words) ?? words))
    const parser = new Parser({ returnReply, returnError: reset })
    near.on('data', bytes => parser.execute(bytes))
    far.pipe(near)
  }

  #inPlaceOf([name, ...args]: string[]): string[] | undefined {
    const { primaries, serverPort } = this.cluster
    const script = (reply: string) => ['EVAL', `return ${reply}`, '0']
    if (/^sentinel$/i.test(name)) return script(args[0] === 'sentinels' ? '{}' : `{'${host}', '${serverPort}'}`)
    if (/^cluster$/i.test(name)) {
      const ranges = primaries.map(({ address: { port } }, i) => {
        return `{${i * SLOTS_PER_SHARD}, ${(i + 1) * SLOTS_PER_SHARD - 1}, {'${host}', ${port}}}`
      })
      return script(args[0] === 'SLOTS' ? `{${ranges}}` : `'cluster_state:ok'`)
    }
    const key = args.find(word => word.startsWith('{'))
    if (key === undefined) return undefined
    const owner = primaries[Math.floor(hashSlot(key) / SLOTS_PER_SHARD)]
    return owner === this ? undefined : script(`{err = 'MOVED ${hashSlot(key)} ${host}:${owner.address.port}'}`)
  }
}

export class TlsCluster {
  /** The third node is a spare. */
  readonly nodes = [0, 1, 2].map(() => new TlsNode(this))
  /** The first has the key '{b}', and the second has '{a}'. */
  readonly primaries = this.nodes.slice(0, 2)
  readonly #contexts = new Map<Certificate, SecureContext>()

  private constructor(
    private readonly dir: string,
    readonly serverPort: number,
  ) {}

  /** Makes the certificates and the server once, for any number of clusters. */
  static async prepare(t: Test): Promise<(t: Test) => Promise<TlsCluster>> {
    const dir = tempDir(t)
    makeAllCertificates(dir)
    const { server } = await startInProcess(t, tempDir(t), {})
    return async one => {
      const cluster = new TlsCluster(dir, server.tcpPort)
      for (const node of cluster.nodes) await once(node.server.listen(0, host), 'listening')
      one.teardown(() => cluster.nodes.forEach(node => (node.server.close(), node.restart('down'))))
      return cluster
    }
  }

  contextOf(name: Certificate): SecureContext {
    const create = () => createSecureContext({ cert: this.read(`${name}.crt`), key: this.read(`${name}.key`) })
    return this.#contexts.getOrInsertComputed(name, create)
  }

  read(file: string): Buffer {
    return readFileSync(join(this.dir, file))
  }
}
