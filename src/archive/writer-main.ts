// The child process that does all reading and writing in the archive. A file system that hangs stops only this process,
// where in the server it would take the threads that sync the journal.

import { InvariantError } from '../base/assert.js'
import { readStoreFile } from '../storage/lmdb/read-store-file.js'
import { removeDrafts, writeDraft } from './draft.js'
import { BLOCK_BYTES, encodeFile, encodeHeader } from './file-format.js'
import type { JobAnswer, JobMessage, Jobs, OnProgress } from './jobs.js'
import { Listings } from './listing.js'
import { baseName } from './names.js'
import { Pruner } from './pruner.js'
import { Shipper } from './shipper.js'

const listings = new Listings()
const shipper = new Shipper(listings)
const pruner = new Pruner(listings)
/** The ids of the jobs that run and are still wanted. */
const wanted = new Set<number>()
let cleaning: Promise<void> | undefined

async function* storeBlocks(job: Jobs['copy']['job'], onProgress: OnProgress): AsyncGenerator<Buffer, void, undefined> {
  let readBytes = 0
  for await (const block of readStoreFile(job.file, BLOCK_BYTES, () => onProgress(0))) {
    onProgress((readBytes += block.length))
    yield block
  }
}

async function perform(message: JobMessage & { kind: keyof Jobs }, onProgress: OnProgress): Promise<object> {
  await (cleaning ??= removeDrafts(message.job).catch(() => void (cleaning = undefined)))
  if (message.kind === 'ship') return shipper.ship(message.job, onProgress)
  if (message.kind === 'copy') {
    const { job } = message
    const chunks = encodeFile(
      encodeHeader({ name: baseName(job), bytes: job.file.bytes }),
      storeBlocks(job, onProgress),
    )
    return { draft: await writeDraft(job, job.file.bytes - job.holeBytes, chunks, () => undefined) }
  }
  if (message.kind === 'prune') await pruner.prune(message.job, onProgress)
  else await shipper.publish(message.job, message.job.draft, baseName(message.job))
  return {}
}

function answer(message: JobAnswer): void {
  process.send!(message, () => undefined)
}

function receive(message: JobMessage): void {
  const { id } = message
  if (message.kind === 'cancel') return void wanted.delete(id)
  wanted.add(id)
  const onProgress = (bytes: number): void => {
    if (!wanted.has(id)) throw new Error('cancelled')
    answer({ id, bytes })
  }
  void perform(message, onProgress)
    .then(
      result => answer({ id, result }),
      (error: Error) =>
        answer(error instanceof InvariantError ? { id, invariant: error.stack! } : { id, error: error.message }),
    )
    .finally(() => wanted.delete(id))
}

// A signal to the whole process group begins the server's shutdown, which still needs this process.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined)
// process.exit() would wait for a call that hangs.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
process.on('message', receive)
