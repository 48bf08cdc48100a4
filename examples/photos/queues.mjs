// All the queue code of the photo service: producers, workers, a schedule, the admin calls and the shutdown.

import { JobQueue } from 'millrace-client'

const WEEK_MS = 7 * 86_400_000

/** Opens a queue and starts a worker for each of the named `handlers`. */
export async function startQueues(redis, handlers) {
  const options = { redis, unique: 'unfinished', maxDeliver: 3, keepDeadMs: WEEK_MS, encoding: 'json' }
  const queues = new Map(Object.keys(handlers).map(name => [name, new JobQueue(`photos:${name}`, options)]))
  const forAll = action => Promise.all(Array.from(queues, ([name, queue]) => action(queue, name)))
  const add = (name, data, jobOptions) => queues.get(name).add(data, jobOptions)
  await forAll((queue, name) => {
    queue.on('error', error => console.error(`${name}: ${error.message}`))
    return queue.work((job, signal) => handlers[name](job, signal, add), { concurrency: 4, timeoutMs: 600_000 })
  })
  await queues.get('backup').setSchedule('nightly', { cron: '0 3 * * *' }, {}, { overlap: 'skip' })
  return {
    add,
    counts: () => forAll(async (queue, name) => ({ name, ...(await queue.counts()) })),
    list: (name, filter) => queues.get(name).jobs(filter),
    get: (name, id) => queues.get(name).get(id, { details: true }),
    retry: (name, filter) => queues.get(name).retryMany(filter),
    remove: (name, filter) => queues.get(name).removeMany(filter),
    pause: name => queues.get(name).pause(),
    resume: name => queues.get(name).resume(),
    // The queues close together, so a running handler can still add a job to any of them.
    close: graceMs => forAll(queue => queue.close({ graceMs })),
  }
}
