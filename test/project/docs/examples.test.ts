// Runs the examples of the server manual as printed. test/project/examples runs the standalone programs.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { blocksOf, runProgramOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { ROOT, textOf } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

const API = 'docs/reference/node-api.md'
const JOB_COMMANDS = 'docs/reference/job-commands.md'
const STREAMS = 'docs/guides/streams.md'
const FOLLOWING = 'docs/guides/following.md'

const server = await startServer()
t.teardown(async () => void (await server.stop()))

function redisCli(input: string): string {
  return execFileSync('redis-cli', ['-h', '127.0.0.1', '-p', String(server.port), '--no-raw'], { input })
    .toString()
    .replace(/^\(\d+\.\d+s\)\n/gm, '') // redis-cli reports the duration of a slow command
}

t.test('the job queue of the guide adds its job once, also with the documented ACL', SLOW, async t => {
  const guide = 'docs/guides/job-queue.md'
  redisCli(`ACL SETUSER app on >pw ${/needs `(~mail.*?)`/.exec(textOf(API))![1]}\n`)
  for (const isNew of [true, false]) {
    t.equal(
      (await runProgramOf(guide, [`redis://app:pw@127.0.0.1:${server.port}`])).stdout,
      `${isNew} ann@example.com done\n`,
    )
  }
})

t.test('COMMAND DOCS has each option of XCFGSET QUEUE that the reference gives', async t => {
  const syntax = /`XCFGSET key (QUEUE \[.*?)`/.exec(textOf(JOB_COMMANDS))![1]
  const docs = redisCli('COMMAND DOCS XCFGSET\n')
  for (const keyword of syntax.match(/[A-Z]+/g)!) t.match(docs, `"${keyword}"`)
})

t.test('the commands on job records end with the result', async t => {
  t.match(redisCli(blocksOf(JOB_COMMANDS, '')[0]), /"done".*"40".*"49"\n$/s)
})

t.test('the streams guide retries its second job, and gets it back from the dead letters', async t => {
  const blocks = blocksOf(STREAMS, '').slice(0, 3).map(redisCli)
  const [pending, retry, redrive] = blocks
  t.notMatch(blocks.join(''), '(error)')
  t.match(pending, /"2-0"\s+2\) "w2"/)
  t.match(retry, '"bob"')
  t.match(redrive, /"orders:dead".*"bob".*\(integer\) 1\n.*"2-0".*\(integer\) 1\n$/s)
})

/** The output of each block of commands in a guide that works on the stream `jobs`. */
function follow(test: Test, guide: string): string[] {
  redisCli('DEL jobs jobs:dead\n')
  const outputs = blocksOf(`docs/guides/${guide}.md`, '').map(redisCli)
  test.notMatch(outputs.join(''), '(error)')
  return outputs
}

t.test('the guide to retries gets its job back twice, and keeps a refund behind its charge', async t => {
  const [, retry, letter, redrive, order] = follow(t, 'delivery')
  t.match(retry, /"ann".*"ann".*1\) \(integer\) 1\n$/s)
  t.match(letter, /"dead.error"\s+\d+\) "card declined"/)
  t.match(redrive, /^\(integer\) 1\n.*"1-0".*\(integer\) 1\n$/s)
  t.strictSame(order.match(/charge|refund|\(integer\) \d/g), [
    'charge',
    'charge',
    '(integer) 2',
    'refund',
    '(integer) 1',
  ])
})

t.test('the guide to fair delivery serves the quiet tenant, and purges the busy one', async t => {
  const [turns, , tenants, purge] = follow(t, 'fair-delivery')
  t.strictSame(turns.match(/acme|zed/g), ['acme', 'zed'])
  t.match(tenants, /"acme".*"rate"\s+\d+\) \(integer\) 10\n/s)
  t.match(purge, /\n\(integer\) 2\nOK\n$/)
})

t.test('the guide to schedules delivers its debounced job, and keeps one repeating schedule', async t => {
  const [delay, debounce, repeat] = follow(t, 'schedules')
  t.match(delay, '"remind"')
  t.match(debounce, '"document"')
  t.match(repeat, '"Europe/Berlin"')
  t.notMatch(repeat, '"poll"')
})

t.test('the guide to retention removes only the finished job', async t => {
  t.match(follow(t, 'retention').at(-1), /"slowest-group"\s+\d+\) "workers"/)
  await until(() => redisCli('XLEN jobs\n') === '(integer) 1\n')
  t.match(redisCli('XRANGE jobs - +\n'), '"2-0"')
})

t.test('the commands on prefix groups deliver their event', async t => {
  const [transcript, ...later] = blocksOf('docs/guides/prefix-groups.md', '')
  const output = redisCli(transcript.match(/(?<=^> ).*\n/gm)!.join('') + later.join(''))
  t.notMatch(output, '(error)')
  t.match(output, '"paid"')
})

t.test('the repeated XADD on the streams page adds one entry', async t => {
  t.notMatch(redisCli(`DEL jobs\n${blocksOf(`${STREAMS}#add-an-entry-only-once`, '')[0]}`), '(error)')
  t.equal(redisCli('XLEN jobs\n'), '(integer) 1\n')
})

t.test('the commands on following read the added entry', async t => {
  const output = redisCli(blocksOf(FOLLOWING, '')[0])
  t.match(output, /^\(integer\) 2\n.*"inbox:bob".*"hello"\s+3\) \(integer\) 0\n\(integer\) 1\n$/s)
})

t.test('the gateway of the guide to following prints its room', SLOW, async t => {
  redisCli('XADD room:7 1 text hello\nXADD room:7 2 text bye\n')
  const { stdout } = await runProgramOf(FOLLOWING, [`redis://127.0.0.1:${server.port}`])
  t.equal(stdout, '1-0 hello\n2-0 bye\n')
})

t.test('the guide to a long history finds, exports, replays and erases its messages', SLOW, async t => {
  const guide = 'docs/guides/long-history.md'
  const url = `redis://127.0.0.1:${server.port}`
  const [setUp, search, replay] = blocksOf(guide, '')
  const [find, load, erase] = blocksOf(guide, 'sh')
  const cwd = tempDir(t)
  const textsOf = (script: string): string[] => {
    const program = `millrace() { "${process.execPath}" "${join(ROOT, 'dist/millrace.js')}" "$@"; }\n`
    const commands = program + script.replaceAll('redis://127.0.0.1:6379', url)
    const output = execFileSync('sh', ['-ec', commands], { cwd, encoding: 'utf8', stdio: 'pipe' })
    return Array.from(output.matchAll(/"text":"(\w+)"/g), ([, text]) => text)
  }
  redisCli(`DEL room:7\nXADD room:7 ${Date.now() - 2 * 86_400_000} user ann text earlier\n`)
  t.notMatch(redisCli(setUp), '(error)')
  t.match(redisCli('XCFGGET room:7\n'), /"maxage"\s+\d+\) \(integer\) 31536000000/)
  t.strictSame(textsOf(find), ['earlier', 'hello', 'bye', 'hello'])
  t.match(redisCli(search), /^1\) \(nil\).*"earlier".*"hello".*1\) \(nil\).*"bye"/s)
  t.match((await runProgramOf(guide, [url])).stdout, /^\d+-\d+ hello\n$/)
  textsOf(load)
  t.equal(redisCli('XLEN copy:7\nXLEN room:8\n'), '(integer) 2\n(integer) 1\n')
  const replayed = redisCli(replay)
  t.match(replayed, /"earlier".*"bye"/s)
  t.notMatch(replayed, '"hello"', "a user's next message waits")
  t.strictSame(textsOf(erase), ['bye'])
  t.equal(redisCli('XLEN room:7\n'), '(integer) 2\n')
})

t.test('the embedded server keeps its data between runs', SLOW, async t => {
  const dir = tempDir(t)
  t.equal((await runProgramOf(`${API}#startserver`, [dir])).stdout, '1\n')
  t.equal((await runProgramOf(`${API}#startserver`, [dir])).stdout, '2\n')
})

t.test('the command definition on the architecture page is the real one', async t => {
  const [definition] = blocksOf('docs/internals/architecture.md', 'ts')
  t.ok(textOf('src/commands/stream/read/read.ts').includes(definition))
})
