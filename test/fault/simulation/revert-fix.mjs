// Runs the program that REVERT_IN names without the fix that REVERT_FIX names. The program is bundled, because loading
// its modules one by one takes several times as long as finding the fault.

import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

const REVERSIONS = {
  'tree-id': ['/btree/ordered-pages.ts', 'if (root === undefined) onRootChange()', ''],
  'producer-release': ['/stream/producer.ts', /(\n {2}release\(\): void \{\n.*\n)/, '$1this.#ids = new KnownIds(40)\n'],
  'batch-order': ['/delivery/batch-results.ts', 'isSparse && batch.isIndexed', 'true'],
  'ack-retry': [
    '/delivery/answers.ts',
    'if (!isTemporary && (state',
    'if (failingMs > WAIT_MS || !isTemporary && (state',
  ],
  'silent-connection': ['/delivery/renewed-connection.ts', 'this.patienceMs * 2 ** strikes', 'WAIT_MAX_MS'],
  'extension-between-computations': ['/delivery/intake.ts', 'leases.watchHandlers()', '{}'],
  'idempotence-window': ['/delivery/add-queue.ts', 'return !isIdempotent(add) ||', 'return true ||'],
  'returned-tokens': ['/delivery/consumer-commands.ts', "args.push('UNSTARTED')", '{}'],
  'known-sentinels': ['/common/open-client.ts', 'sentinels: learnSentinels(source),', ''],
  'cleared-progress': ['/jobs/job-events.ts', "job.progress = ''", ''],
  'own-entry': ['/jobs/job-removal.ts', /return isSame && .*/, 'return id'],
  'unread-entry': ['/jobs/job-timer.ts', ", 'expired')", ", 'whole')"],
  'rewound-keys': ['/delivery/group-delivery.ts', /(\n {2}rewind\(\): void \{\n.*\n).*plainRun\.clear\(\)\n/, '$1'],
  'graceful-close': ['/jobs/job-queue.ts', 'worker.stop(options)', 'worker.stop({ graceMs: 0 })'],
  'late-read': ['/delivery/intake.ts', 'untilMs + LATE_MS', 'untilMs'],
  'late-answer': ['/jobs/worker-token.ts', "['TOKEN', token.text]", '[]'],
  'known-nodes': ['/common/open-client.ts', 'duplicate(nodes.startupNodes,', 'duplicate([],'],
}

const [file, fixed, faulty] = REVERSIONS[process.env.REVERT_FIX]
let isReverted = false

/** @param {{ path: string }} module */
function load({ path }) {
  const original = readFileSync(path, 'utf8')
  const source = path.endsWith(file) ? original.replace(fixed, faulty) : original
  isReverted ||= source !== original
  return { loader: 'ts', contents: source.replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path))) }
}

// Inside the checkout, where it finds the packages.
const directory = fileURLToPath(new URL('../../../.tap/', import.meta.url))
const outfile = `${directory}reverted-${process.pid}.mjs`
mkdirSync(directory, { recursive: true })
await build({
  entryPoints: [process.env.REVERT_IN],
  outfile,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  packages: 'external',
  keepNames: true,
  plugins: [{ name: 'revert', setup: ({ onLoad }) => onLoad({ filter: /\.ts$/ }, load) }],
})
process.on('exit', () => rmSync(outfile))
if (!isReverted) throw new Error(`${file} no longer contains the fix`)
await import(outfile)
