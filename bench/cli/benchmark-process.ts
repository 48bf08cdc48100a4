// The process of one named benchmark. It takes the name and the parsed options, and prints the results as Markdown.

import assert from 'node:assert/strict'
import { UsageError } from '../harness/benchmark.js'
import type { Output } from '../harness/benchmark.js'
import { formatNumber, table, tableRow } from '../harness/output.js'
import { BENCHMARKS } from './catalog.js'

const [name, options] = process.argv.slice(2)
const { benchmark } = await BENCHMARKS[name].load()
const { columns = [] } = benchmark
let isInTable = false

const output: Output = {
  row(...cells) {
    assert.equal(cells.length, columns.length)
    if (!isInTable) output.paragraph(table(columns, []))
    isInTable = true
    console.log(tableRow(cells.map(cell => (typeof cell === 'number' ? formatNumber(cell) : cell))))
  },
  paragraph(text) {
    isInTable = false
    console.log(`\n${text.trimEnd()}`)
  },
  fail(reason) {
    output.paragraph(reason)
    process.exitCode = 1
  },
}

try {
  await benchmark.run(JSON.parse(options), output)
} catch (error) {
  console.error(error instanceof UsageError ? `error: ${error.message}` : error)
  process.exitCode = 1
}
// A client that still tries to reconnect would keep the process alive.
process.stdout.write('', () => process.exit())
