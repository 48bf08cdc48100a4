// Runs the steps of an installation and reports their progress. Standard output stays empty, because `npm pack --json`
// shares it.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = resolve(fileURLToPath(new URL('../..', import.meta.url)))

const PROGRESS_INTERVAL_MS = 10_000

/** A failure that is shown to the user without a stack trace. */
export class InstallError extends Error {}

export function report(message) {
  const line = `millrace: ${message}\n`
  process.stderr.write(line)
  // npm hides the output of a dependency's scripts.
  const { npm_lifecycle_event, npm_config_global, npm_config_loglevel, _PACOTE_NO_PREPARE_ } = process.env
  const isDependency = npm_lifecycle_event === 'prepare' && (npm_config_global === 'true' || _PACOTE_NO_PREPARE_)
  if (!isDependency || process.stderr.isTTY || npm_config_loglevel === 'silent') return
  try {
    writeFileSync('/dev/tty', `\r${line}`, { flag: 'r+' })
  } catch {
    // There is no terminal.
  }
}

/** Runs a command, whose output is shown only if it fails. `options` are those of spawn(). */
export async function runStep(title, command, args, options = {}) {
  report(title)
  requireSuccess(title, await runQuietly(command, args, options))
}

/** Reports only the progress, and returns the command's status and output. */
export async function runQuietly(command, args, options) {
  const began = performance.now()
  const child = spawn(command, args, { cwd: root, ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (output += chunk))
  const timer = setInterval(() => {
    const file = [...output.matchAll(/obj\.target\/\S*\/([\w-]+)\.o\b/g)].at(-1)?.[1]
    report(`  ${Math.round((performance.now() - began) / 1000)} s${file === undefined ? '' : `, compiling ${file}`}`)
  }, PROGRESS_INTERVAL_MS)
  const [status] = await once(child, 'close').catch(error => [error.message])
  clearInterval(timer)
  return { status: status ?? child.signalCode, output }
}

export function requireSuccess(title, { status, output }) {
  if (status === 0) return
  process.stderr.write(output)
  throw new InstallError(`${title} failed (${status})`)
}

export function exitOnInstallError(error) {
  if (!(error instanceof InstallError)) throw error
  report(error.message)
  process.exit(1)
}

/** A target has `tools` (devDependencies), `stamp()` and `build()`. */
export async function buildTarget(target) {
  const stamp = target.stamp()
  stamp.clear()
  await target.build()
  stamp.write()
}
