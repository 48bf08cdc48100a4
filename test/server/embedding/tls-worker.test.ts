import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { Worker } from 'node:worker_threads'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { reservePort } from '../../support/ports.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'

const entry = new URL('../../../dist/index.js', import.meta.url).href
const PROGRAM = `const { parentPort, workerData: { entry, options } } = require('node:worker_threads')
  import(entry).then(m => m.startServer(options)).then(server => parentPort.postMessage(server.port))`

t.test(
  'a TLS server in a worker refuses clients without warnings, and can be terminated',
  { ...SLOW, ...NEEDS_OPENSSL },
  async t => {
    const dir = tempDir(t)
    makeCertificates(dir)
    const port = await reservePort()
    const tls = { tlsPort: port, tlsCertFile: 'server.crt', tlsKeyFile: 'server.key', tlsAuthClients: 'no' }
    const options = { port: 0, bind: '127.0.0.1', dir, maxclients: 1, ...tls }
    const worker = new Worker(PROGRAM, { eval: true, execArgv: [], stderr: true, workerData: { entry, options } })
    t.teardown(() => worker.terminate())
    const stderr = worker.stderr.toArray()
    await once(worker, 'message')
    const open = () => connect({ host: '127.0.0.1', port, ca: readFileSync(join(dir, 'ca.crt')) })

    await t.rejects((await RespClient.connect(port)).text('PING'))
    const client = new RespClient(open())
    t.equal(await client.text('PING'), '+PONG\r\n')
    t.match((await open().toArray()).join(''), /^-ERR max number of clients/)
    t.equal(await client.text('PING'), '+PONG\r\n')

    await Promise.all([t.rejects(client.text('BLPOP', 'none', 0)), worker.terminate()])
    t.equal((await stderr).join(''), '')
  },
)
