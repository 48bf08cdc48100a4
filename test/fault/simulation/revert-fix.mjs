// Preloaded with --import, this undoes the fix that REVERT_FIX names while the sources are loaded.

import { readFileSync } from 'node:fs'
import { register } from 'node:module'
import { isMainThread } from 'node:worker_threads'

const REVERSIONS = {
  'tree-id': ['/btree/ordered-pages.ts', 'if (root === undefined) onRootChange()', ''],
  'producer-release': ['/stream/producer.ts', /(\n {2}release\(\): void \{\n.*\n)/, '$1this.#entries.clear()\n'],
  'batch-order': ['/delivery/batch-results.ts', 'batch.isInOrder', 'true'],
  'ack-retry': [
    '/delivery/answers.ts',
    'if (!isTemporary && (state',
    'if (failingMs > WAIT_MS || !isTemporary && (state',
  ],
  'silent-connection': ['/delivery/renewed-connection.ts', 'this.patienceMs * 2 ** strikes', 'WAIT_MAX_MS'],
  'extension-between-computations': ['/delivery/intake.ts', 'leases.watchHandlers()', '{}'],
  'idempotence-window': ['/delivery/add-queue.ts', 'return !isIdempotent ||', 'return true ||'],
  'result-on-full-disk': ['/delivery/answers.ts', 'failingMs < reply!.address.ttlMs', 'false'],
  'returned-tokens': ['/delivery/consumer-commands.ts', "[numbered, ['UNSTARTED']]", '[numbered]'],
  'known-sentinels': ['/client/open-client.ts', 'sentinels: learnSentinels(source),', ''],
  'cleared-progress': ['/jobs/job-events.ts', "job.progress = ''", ''],
  'own-entry': ['/jobs/job-removal.ts', /return isSame && .*/, 'return id'],
  'unread-entry': ['/jobs/job-timer.ts', ", 'expired')", ", 'whole')"],
  'rewound-keys': ['/delivery/group-delivery.ts', /(\n {2}rewind\(\): void \{\n.*\n).*plainRun\.clear\(\)\n/, '$1'],
  'graceful-close': ['/jobs/job-queue.ts', 'worker.stop(options)', 'worker.stop({ graceMs: 0 })'],
  'late-read': ['/delivery/intake.ts', 'LATE_MS : 0', '0 : 0'],
  'late-answer': ['/jobs/worker-token.ts', "['TOKEN', token.text]", '[]'],
  'known-nodes': ['/client/open-client.ts', 'duplicate(nodes.startupNodes,', 'duplicate([],'],
}

export async function load(url, context, nextLoad) {
  const [file, fixed, faulty] = REVERSIONS[process.env.REVERT_FIX]
  if (!url.endsWith(file)) return nextLoad(url, context)
  const original = readFileSync(new URL(url), 'utf8')
  const source = original.replace(fixed, faulty)
  if (source === original) throw new Error(`${file} no longer contains the fix`)
  return { format: 'module', source, shortCircuit: true }
}

if (isMainThread) register(import.meta.url)
