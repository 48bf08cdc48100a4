// Installs Debian packages, and waits while another program uses apt, as on a machine that has just booted.

import { setTimeout as sleep } from 'node:timers/promises'
import { report, requireSuccess, runQuietly } from './steps.mjs'

const LOCKED = /^E: Could not get lock .*/m
const LOCK_WAIT_MINUTES = 10
const RETRY_MS = 2000

/** apt's own DPkg::Lock::Timeout covers neither the package lists nor the downloads. */
async function aptGet(title, args, mayFail) {
  // RUNLEVEL keeps services from starting, and LC_ALL keeps the lock's message in English.
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive', RUNLEVEL: '1', LC_ALL: 'C' }
  const untilMs = performance.now() + LOCK_WAIT_MINUTES * 60_000
  for (let isFirst = true; ; isFirst = false) {
    const outcome = await runQuietly('apt-get', args, { env })
    const locked = outcome.status === 0 ? undefined : LOCKED.exec(outcome.output)?.[0]
    if (locked === undefined && mayFail) return
    if (locked === undefined || performance.now() > untilMs) return requireSuccess(title, outcome)
    if (isFirst) report(`waiting up to ${LOCK_WAIT_MINUTES} minutes for another program to release apt (${locked})`)
    await sleep(RETRY_MS)
  }
}

export async function aptInstall(names, purpose) {
  const title = `installing ${names.join(', ')} with apt-get ${purpose}`
  report(title)
  // One unreachable source fails the update, but need not fail the install.
  await aptGet(title, ['update', '-qq'], true)
  await aptGet(title, ['install', '-y', '-qq', '--no-install-recommends', ...names], false)
}
