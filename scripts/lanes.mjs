// Runs test files side by side so that no core is idle, and measures their CPU time.

import { readFileSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'

const LANES = Number(process.env.TEST_JOBS ?? availableParallelism() + 1)
/** For when the running files wait for servers and timers. They may all get busy again, so there are few. */
const SPARE_LANES = process.env.TEST_JOBS === undefined ? 2 : 0
const POLL_MS = 500
const IDLE_CORES_MIN = 0.4
const TICKS_PER_SECOND = 100

const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0)

/** Starts the tasks in order, and resolves when all have ended. */
export function inLanes(tasks) {
  const queue = [...tasks]
  let running = 0
  let idleBefore = idleMs()
  return new Promise((resolve, reject) => {
    const fill = lanes => {
      while (running < lanes && queue.length > 0) {
        running++
        queue.shift()().then(ended, reject)
      }
      if (running > 0) return
      clearInterval(timer)
      resolve()
    }
    const ended = () => {
      running--
      fill(LANES)
    }
    const timer = setInterval(() => {
      const idle = idleMs()
      const hasIdleCore = idle - idleBefore > IDLE_CORES_MIN * POLL_MS
      fill(hasIdleCore && running >= LANES ? Math.min(running + 1, LANES + SPARE_LANES) : LANES)
      idleBefore = idle
    }, POLL_MS)
    fill(LANES)
  })
}

let ticksBefore = 0

/** What the child processes that have exited since the last call used, with all the descendants that they awaited. */
export function childCpuSeconds() {
  if (process.platform !== 'linux') return NaN
  const stat = readFileSync('/proc/self/stat', 'latin1')
  const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(14).map(Number)
  const seconds = (user + system - ticksBefore) / TICKS_PER_SECOND
  ticksBefore = user + system
  return seconds
}
