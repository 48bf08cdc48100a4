import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { SectionPrinter, textOf } from '../../../../src/commands/server/info-text.js'
import type { MillraceServer } from '../../../../src/server/server.js'
import { TimerFixture } from '../../../server/delivery/timer-fixture.js'
import { startInProcess } from '../../../support/in-process.js'
import { RespClient } from '../../../support/resp-client.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'
import { until } from '../../../support/until.js'

/** Measurements of the process, which differ between any two readings. */
const MEASURED = new RegExp(
  '^(used_memory(?!_(lua|vm))|used_cpu|allocator_|anon_|rss_|mem_(frag|clients)|event_?loop|instantaneous_|disk_)',
)
/** They count the INFO that is compared with. */
const COUNTED = ['total_commands_processed', 'total_net_output_bytes']

function fieldsOf(text: unknown): Record<string, string> {
  const lines = [...String(text).matchAll(/^(\w+):(.*)/gm)].filter(([, name]) => !MEASURED.test(name))
  return Object.fromEntries(lines.map(([, name, value]) => [name, value]))
}

/** A bare INFO and one that reuses nothing, in one tick. The clock stands still, so kept text never gets too old. */
async function bothForms(
  f: TimerFixture,
  isQuiet: boolean,
): Promise<[bare: Record<string, string>, named: Record<string, string>]> {
  const replies = await f.client.pipeline().info().info('default').exec()
  // After mere handshakes, the progress of background work may lag.
  const compared = (text: string): string => (isQuiet ? text.replace(/# Memory[^]*(?=# Delivery)/, '') : text)
  const [bare, named] = replies!.map(([, text]) => fieldsOf(compared(String(text))))
  for (const name of [...COUNTED, 'client_recent_max_output_buffer', 'client_recent_max_input_buffer']) {
    delete bare[name]
    delete named[name]
  }
  return [bare, named]
}

t.test('a bare INFO shows everything that has happened since the last one', SLOW, async t => {
  const f = await TimerFixture.start(t, { appendfsync: 'always' })
  let other = f.client
  const steps: Record<string, () => Promise<unknown>> = {
    'a new connection': () => (other = f.connect()).ping(),
    handshakes: () => f.run('SELECT 0; CLIENT SETNAME a; CLIENT SETINFO LIB-NAME b; HELLO 2; PING; INFO'),
    'a failed handshake': () => f.run('AUTH nobody wrong').catch(() => undefined),
    'a write': () => f.run('SET k v'),
    'a write that is journaled after an INFO': () => f.run('SET j v; INFO'),
    'a read': () => f.run('GET k'),
    'a transaction with an INFO': () => f.run('MULTI; INFO; SET m v; EXEC; INFO'),
    'a script with an INFO': () => f.client.eval("redis.call('INFO') redis.call('SET', 'n', 'v')", 0),
    'a setting': () => f.run('CONFIG SET memory-budget 900mb'),
    'a checkpoint that ends after an INFO': () => Promise.all([f.run('SAVE'), other.info()]),
    'a subscription': () => other.subscribe('c'),
    async 'a disconnection'() {
      other.disconnect()
      await until('the server has noticed', () => [...f.server.sessions()].length === 1)
    },
    'a policy': () => f.run('XADD s 1-1 f v; XGROUP CREATE s g 0; XCFGSET s GROUP g ACKWAIT 20'),
    'a delivery': () => f.run('XREADGROUP GROUP g c STREAMS s >'),
    'a timer': async () => f.pass(30),
    'a reset of the counters': () => f.run('CONFIG RESETSTAT'),
    'a slow log of everything': () => f.run('CONFIG SET slowlog-log-slower-than 0'),
  }
  for (const [name, step] of Object.entries(steps)) {
    await f.run('INFO')
    await step()
    const [bare, named] = await bothForms(f, name === 'a new connection' || name === 'handshakes')
    if (name === 'a slow log of everything') {
      t.equal(Number(bare.slowlog_commands_count) + 1, Number(named.slowlog_commands_count), name)
      const next = fieldsOf(await f.run('INFO'))
      t.equal(Number(next.slowlog_commands_count), Number(bare.slowlog_commands_count) + 2, 'handshakes count')
    } else t.same(bare, named, name)
  }
})

t.test('a bare INFO shows at once that loading or a write fault has ended', async t => {
  let client!: RespClient
  /** The commit of earlier work outdates the first text, so a second INFO leaves one that is kept. */
  const info = async (): Promise<Record<string, string>> => {
    const text = await client.text('INFO')
    await client.text('INFO')
    return fieldsOf(text)
  }
  const onListening = async ({ tcpPort }: MillraceServer): Promise<void> => {
    client = await RespClient.connect(tcpPort)
    t.teardown(() => client.close())
    t.has(await info(), { loading: '1' })
  }
  const options = { clock: new FakeClock() }
  const { server } = await startInProcess(t, tempDir(t), { slowlogLogSlowerThan: -1 }, onListening, options)
  t.has(await info(), { loading: '0' })
  const restore = t.intercept(server.durability, 'writeFault', { value: 'MISCONF no space' }).restore
  t.has(await info(), { aof_last_write_status: 'err' })
  restore()
  t.has(await info(), { aof_last_write_status: 'ok' })
})

t.test('handshakes share one reading of the server for 100 ms, but see new counters', async t => {
  const f = await TimerFixture.start(t, { slowlogLogSlowerThan: -1 })
  await f.client.ping()
  const { durability } = f.server
  const figures = durability.figures.bind(durability)
  let readings = 0
  durability.figures = () => (readings++, figures())
  /** In one tick, so that no background work comes between the commands. */
  const readingsOf = async (commands: string[]): Promise<[number, Record<string, string>]> => {
    const pipeline = f.client.pipeline(commands.map(command => ['call', ...command.split(' ')]))
    readings = 0
    const replies = await pipeline.exec()
    return [readings, fieldsOf(replies!.at(-1)![1])]
  }
  const before = Number(fieldsOf(await f.run('INFO stats')).total_commands_processed)
  const [count, last] = await readingsOf(['GET k', 'INFO', 'SELECT 0', 'CLIENT SETNAME a', 'INFO', 'INFO'])
  t.equal(count, 1)
  t.equal(Number(last.total_commands_processed), before + 6)
  t.equal((await readingsOf(['GET k', 'INFO', 'GET k', 'INFO']))[0], 2)
  await readingsOf(['INFO'])
  f.clock.advance(100)
  t.equal((await readingsOf(['INFO', 'INFO']))[0], 1)
})

t.test('on a busy server, a bare INFO measures the memory of clients once in 100 ms', async t => {
  const f = await TimerFixture.start(t)
  const idle = f.server.session(await f.connect().client('ID'))!
  const MIB = 2 ** 20
  let bytes = 0
  Object.defineProperty(idle, 'memoryBytes', { get: () => bytes })
  const mebibytes = async (...sections: string[]): Promise<number[]> => {
    await f.run('GET k')
    const text = await f.client.info(...sections)
    return [/^used_memory:(\d+)/m, /^mem_clients_normal:(\d+)/m].map(field => Math.floor(+field.exec(text)![1] / MIB))
  }
  const [used] = await mebibytes('memory')
  bytes = 10 * MIB
  t.same(await mebibytes(), [used, 0])
  f.clock.advance(100)
  t.same(await mebibytes(), [used + 10, 10])
  bytes = 20 * MIB
  t.same(await mebibytes('memory'), [used + 20, 20], 'a named section is always measured')
  t.match(await f.client.info(), /^io_thread_0:clients=2,/m)
})

t.test('a section follows its fields as they change, appear, go and turn live', async t => {
  const printer = new SectionPrinter('S')
  let count = 0
  t.equal(textOf(printer.print([])), '# S\r\n')
  const pieces = printer.print([{ a: 1, b: () => ++count }, { c: '' }])
  t.same([textOf(pieces), textOf(pieces)], ['# S\r\na:1\r\nb:1\r\nc:\r\n', '# S\r\na:1\r\nb:2\r\nc:\r\n'])
  t.equal(textOf(printer.print([{ a: () => 2, b: 3, c: '' }])), '# S\r\na:2\r\nb:3\r\nc:\r\n')
  t.equal(textOf(printer.print([{ a: () => 2, b: 3 }], new Map([['a', 4]]))), '# S\r\na:4\r\nb:3\r\n')
  t.equal(textOf(printer.print([{ a: 4 }])), '# S\r\na:4\r\n')
  t.equal(textOf(pieces), '# S\r\na:1\r\nb:3\r\nc:\r\n', 'earlier pieces are not changed')
})
