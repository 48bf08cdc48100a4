// Runs the commands and the ioredis workers of the README and of the guide on a plain worker, as printed.

import { execFileSync } from 'node:child_process'
import t from 'tap'
import { blocksOf, sectionOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { until } from '../../support/until.js'
import { startProgram } from './running-program.js'
import type { RunningProgram } from './running-program.js'

const GUIDE = 'docs/guides/plain-worker.md'
const IDLE_MS = '100'

const server = await startServer()
t.teardown(async () => void (await server.stop()))

const cli = (input: string): string =>
  execFileSync('redis-cli', ['-h', '127.0.0.1', '-p', String(server.port), '--no-raw'], { input }).toString()
const isDrained = (key: string): boolean => /"pending"\s+6\) \(integer\) 0\n/.test(cli(`XINFO GROUPS ${key}\n`))
const startWorker = (test: Parameters<typeof startProgram>[0], page: string): RunningProgram =>
  startProgram(
    test,
    [process.execPath, '--input-type=module', '-', String(server.port), IDLE_MS],
    blocksOf(page, 'js')[0],
  )

t.test("the README's worker gets the entry that its commands leave, and later ones", async t => {
  t.match(cli(blocksOf('README.md', '')[0]), /^OK\n"1-0"\n"2-0"\n.*"ann"\n\(integer\) 1\n$/s)
  const worker = startWorker(t, 'README.md')
  await worker.until(() => worker.lines().length >= 1)
  cli('XADD mails * to cy\n')
  await worker.until(() => worker.lines().length >= 2 && isDrained('mails'))
  await worker.stop()
  t.same(worker.lines(), ['sending to bob', 'sending to cy'])
})

t.test("the guide's worker finishes one job, takes one over, and restores a trimmed one", SLOW, async t => {
  const jobs = [
    { anchor: 'a-job-finishes', before: [1, true], lines: ['A is resized'], entries: 1 },
    { anchor: 'a-job-is-taken-over', before: [2, false], lines: ['B was already done'], entries: 2 },
    {
      anchor: 'a-job-is-trimmed-while-pending',
      before: [0, false],
      lines: ['3-0 was trimmed', 'C is resized'],
      entries: 1,
    },
  ]
  const length = (): number => Number(/\d+/.exec(cli('XLEN images\n')))
  for (const { anchor, before, lines, entries } of jobs) {
    const section = `${GUIDE}#${anchor}`
    t.notMatch(cli(blocksOf(section, '')[0]), '(error)')
    t.same([length(), isDrained('images')], before, anchor)
    const worker = startWorker(t, GUIDE)
    await worker.until(() => worker.lines().length >= lines.length && isDrained('images'))
    await worker.stop()
    t.same(worker.lines(), lines)
    for (const line of lines) t.match(sectionOf(section), `prints \`${line}\``)
    t.same([length(), cli('SCARD unfinished\n')], [entries, '(integer) 0\n'])
    // A read that the stopped worker has left would take the next job.
    await until(() => cli('INFO clients\n').includes('connected_clients:1\r'))
  }
})
