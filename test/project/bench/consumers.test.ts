import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const consumers = (dir: string, args: string) =>
  spawnSync(process.execPath, ['--import', 'tsx', 'bench/run.ts', 'consumers', '--dir', dir, ...args.split(' ')], {
    encoding: 'utf8',
  })

t.test('consumers compares every case with Redis, names the worst size, and outlasts Kvrocks', SLOW, async t => {
  const dir = tempDir(t)
  const { status, stdout, stderr } = consumers(
    dir,
    '--scale 0.002 --pending 1000 --count 1,7 --followed 50,10001 --kvrocks false',
  )
  t.equal(status, 0, 'exit status', { stdout, stderr })
  const rows = [...stdout.matchAll(/^\| ([^|]+) \| -?[\d,.]+ \/ [^|]+ \| (-?[\d,.]+) \| - \|/gm)]
  const sweep = ['one-by-one, 300 B, COUNT 1', 'one-by-one, 300 B, COUNT 7']
  t.same(
    rows.map(([, title]) => title),
    [
      ...sweep,
      'gateway-floor',
      'gateway-followed, 50 streams',
      'many-groups',
      'take-over, 1000 pending',
      'reread, 1000 pending',
    ],
  )
  t.match(stdout, /With 10001 streams on a connection, a message costs .* and a stream takes -?\d+ bytes/)
  const worst = Math.min(...rows.slice(0, sweep.length).map(([, , ratio]) => Number(ratio)))
  t.match(stdout, `The worst ratio of one-by-one is ${worst}, with 300 B, COUNT `)
  t.same(stdout.match(/(?<=failed with )[\w-]+(?=.*kvrocks exited with 1 at startup)/g), ['take-over', 'reread'])
  t.same(readdirSync(dir), [])
})

t.test('consumers refuses pending entries that the consumers cannot share equally', SLOW, async t => {
  const refusal = /(^|\n)error: --pending must be a multiple of 1000\n$/
  t.match(consumers(tempDir(t), '--pending 1500'), { status: 1, stderr: refusal })
})
