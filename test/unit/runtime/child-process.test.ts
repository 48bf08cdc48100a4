import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { childOutput } from '../../../src/runtime/child-process.js'
import { tempDir } from '../../support/temp-dir.js'

const BYTES = 900_000
const NO_THROW = { throwIfNoEntry: false }

t.test('a busy parent gets all that its child has written in one piece, and keeps no descriptor', async t => {
  const dir = tempDir(t)
  const source = `
    const { writeFileSync } = process.getBuiltinModule('fs')
    writeFileSync(1, 'a')
    while (!process.getBuiltinModule('fs').existsSync('${dir}/go'));
    writeFileSync(1, Buffer.alloc(${BYTES}))
    writeFileSync('${dir}/written', '')`
  for (const name of ['child.js', 'child.ts']) writeFileSync(join(dir, name), source)
  const pipes = () => readdirSync('/proc/self/fd').filter(fd => statSync(`/proc/self/fd/${fd}`, NO_THROW)?.isFIFO())
  const output = childOutput(pathToFileURL(join(dir, 'child.js')), {}, { log: { warning: t.fail } })
  t.equal(String((await output.next()).value), 'a')
  const during = pipes().length
  writeFileSync(join(dir, 'go'), '')
  const deadlineMs = Date.now() + 60_000
  while (!existsSync(join(dir, 'written')) && Date.now() < deadlineMs);
  await new Promise(resolve => setTimeout(() => setImmediate(resolve)))
  t.same(
    (await Array.fromAsync(output)).map(({ length }) => length),
    [BYTES],
  )
  t.equal(pipes().length, during - 1)
})
