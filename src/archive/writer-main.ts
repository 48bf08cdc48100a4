// The child process that does all reading and writing in the archive. A file system that hangs stops only this process,
// where in the server it would take the threads that sync the journal.

import { open, rm, rmdir } from 'node:fs/promises'
import { readCatalog } from './catalog.js'
import { publishDraft, removeDrafts, writeDraft } from './draft.js'
import { BLOCK_BYTES, blockChecksum, encodeHeader } from './file-format.js'
import type { JobAnswer, JobMessage, Jobs, OnProgress } from './jobs.js'
import { baseName } from './names.js'
import { outdatedFiles } from './retention.js'
import { Shipper } from './shipper.js'

const shipper = new Shipper()
/** The ids of the jobs that run and are still wanted. */
const wanted = new Set<number>()
let cleaning: Promise<void> | undefined

async function* baseChunks(job: Jobs['copy']['job']): AsyncGenerator<Buffer, void, undefined> {
  yield encodeHeader({ name: baseName(job), bytes: job.bytes })
  const store = await open(job.store, 'r')
  try {
    const buffer = Buffer.allocUnsafe(BLOCK_BYTES)
    for (let at = 0; at < job.bytes; at += BLOCK_BYTES) {
      const block = buffer.subarray(0, Math.min(BLOCK_BYTES, job.bytes - at))
      // LMDB never writes last pages that it allocated and freed in one transaction.
      block.fill(0, (await store.read(block, 0, block.length, at)).bytesRead)
      if (at === 0) block.write(job.metaPages, 'base64')
      yield block
      yield blockChecksum(block)
    }
  } finally {
    await store.close()
  }
}

async function prune(job: Jobs['prune']['job'], onProgress: OnProgress): Promise<object> {
  const { files, folders } = outdatedFiles(readCatalog(job.archive), job.timeline, job.nowMs, job.retentionMs)
  for (const path of files) {
    await rm(path, { force: true })
    onProgress(0)
  }
  // One that holds somebody else's files stays.
  for (const path of folders) await rmdir(path).catch(() => undefined)
  return {}
}

async function perform(message: JobMessage & { kind: keyof Jobs }, onProgress: OnProgress): Promise<object> {
  await (cleaning ??= removeDrafts(message.job).catch(() => void (cleaning = undefined)))
  if (message.kind === 'ship') return shipper.ship(message.job, onProgress)
  if (message.kind === 'prune') return prune(message.job, onProgress)
  if (message.kind === 'copy') {
    return { draft: await writeDraft(message.job, message.job.bytes, baseChunks(message.job), onProgress) }
  }
  await publishDraft(message.job, message.job.draft, baseName(message.job))
  shipper.forget()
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
      (error: Error) => answer({ id, error: error.message }),
    )
    .finally(() => wanted.delete(id))
}

// A signal to the whole process group begins the server's shutdown, which still needs this process.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined)
// process.exit() would wait for a call that hangs.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
process.on('message', receive)
