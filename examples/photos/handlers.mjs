// The photo service's 20 kinds of work. A wait of WORK_MS stands for the work itself.

import { setTimeout as sleep } from 'node:timers/promises'

const WORK_MS = Number(process.env.WORK_MS ?? 10)
const UPLOAD = ['upload', 'scan', 'metadata', 'geocode', 'thumbnail', 'faces', 'text', 'duplicates', 'index', 'notify']
const CHORES = ['backup', 'trash', 'export', 'import', 'transcode', 'albums', 'memories', 'quota', 'mail', 'webhook']

const chore = (job, signal) => sleep(WORK_MS, undefined, { signal })

/** A step of an upload hands its photo to the step `next`, if there is one. */
function step(next) {
  return async ({ id, data, tenant }, signal, add) => {
    if (!data.file?.endsWith('.jpg')) throw new Error(`cannot read ${data.file}`)
    await sleep(WORK_MS, undefined, { signal })
    if (next !== undefined) await add(next, data, { id, tenant })
  }
}

export const handlers = Object.fromEntries([
  ...UPLOAD.map((name, i) => [name, step(UPLOAD[i + 1])]),
  ...CHORES.map(name => [name, chore]),
])
