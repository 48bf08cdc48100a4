// Runs the examples of the README and the server manual as printed. test/examples runs the standalone programs.

import { execFileSync } from 'node:child_process'
import t from 'tap'
import { runProgramOf } from '../support/document-program.js'
import { textOf } from '../support/sources.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

const server = await startServer()
t.teardown(async () => void (await server.stop()))

function blocksOf(page: string, language: string): string[] {
  const blocks = [...textOf(page).matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)]
  return blocks.filter(block => block[1] === language).map(block => block[2])
}

function redisCli(input: string): string {
  return execFileSync('redis-cli', ['-h', '127.0.0.1', '-p', String(server.port), '--no-raw'], { input })
    .toString()
    .replace(/^\(\d+\.\d+s\)\n/gm, '') // redis-cli reports the duration of a slow command
}

t.test('the redis-cli transcript in the README is what the server replies', async t => {
  const [transcript] = blocksOf('README.md', 'console')
  const commands = transcript.match(/(?<=^> ).*\n/gm) ?? []
  t.equal(commands.map(command => `> ${command}${redisCli(command)}`).join(''), transcript)
})

t.test('the worker in the README finishes new jobs, and abandoned ones on a later run', async t => {
  const run = async (): Promise<string> => (await runProgramOf('README.md', [String(server.port)])).stdout
  t.equal(await run(), 'finished resize\nfinished upload\n')
  const id = redisCli('XADD tasks * name abandoned\n').trim()
  redisCli(`XREADGROUP GROUP workers bob STREAMS tasks >\nXCLAIM tasks workers bob 0 ${id} IDLE 60000\n`)
  t.equal(await run(), 'finished abandoned\nfinished resize\nfinished upload\n')
  t.equal(redisCli('XPENDING tasks workers - + 10\n'), '(empty array)\n')
})

t.test('the plain worker in the README gets past a crash and a poison message', async t => {
  const index = blocksOf('README.md', 'js').findIndex(block => block.includes('XCFGSET'))
  const { stdout } = await runProgramOf('README.md', [String(server.port)], index)
  const failures = Array<string>(3).fill('failed {poison')
  t.same(stdout.trim().split('\n').sort(), ['dead letter {poison', ...failures, 'finished resize', 'finished upload'])
  t.equal(redisCli('XREDRIVE demo workers\n'), '(integer) 1\n')
})

t.test('the examples on the delivery page run', async t => {
  t.notMatch(redisCli(`DEL jobs\n${blocksOf('docs/guides/delivery.md', '')[0]}`), '(error)')
  t.equal((await runProgramOf('docs/guides/delivery.md', [String(server.port)])).stdout, 'true 5\n')
})

t.test('the server accepts every command on the streams page', async t => {
  const [setup, ...examples] = blocksOf('docs/guides/streams.md', '').map(block => block.replace(/ +#.*/g, ''))
  for (const example of examples) t.notMatch(redisCli(`DEL jobs\n${setup}${example}`), '(error)', example.split(' ')[0])
})

t.test('the producer on the streams page adds each entry once', async t => {
  t.equal((await runProgramOf('docs/guides/streams.md', [String(server.port)])).stdout, '5000\n')
})

t.test('the embedded server keeps its data between runs', async t => {
  const dir = tempDir(t)
  t.equal((await runProgramOf('docs/guides/embedding.md', [dir])).stdout, '1\n')
  t.equal((await runProgramOf('docs/guides/embedding.md', [dir])).stdout, '2\n')
})

t.test('the command definition on the architecture page is the real one', async t => {
  const [definition] = blocksOf('docs/internals/architecture.md', 'ts')
  t.ok(textOf('src/commands/stream/stream-read.ts').includes(definition))
})
