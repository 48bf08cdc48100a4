// Checks of a project that has the package in its node_modules.

import { spawnSync } from 'node:child_process'
import type { SpawnSyncReturns } from 'node:child_process'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** These wait for the registry, which may hang. Some of them also compile the server. */
const NPM_INSTALLS = ['ci', 'exec', 'install', 'pack']
const INSTALL_TIMEOUT_MS = 720_000

/** Runs a command as from a shell, without the variables of a calling npm. @throws if it fails */
export function run(cwd: string, [command, ...args]: string[], variables = {}): SpawnSyncReturns<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_(registry|cache))/.test(name))
  const env = { ...Object.fromEntries(inherited), ...variables }
  const timeout = command === 'npm' && NPM_INSTALLS.includes(args[0]) ? INSTALL_TIMEOUT_MS : undefined
  const options = { cwd, env, encoding: 'utf8', maxBuffer: 2 ** 26, timeout, killSignal: 'SIGKILL' } as const
  let result = spawnSync(command, args, options)
  if ((result.error as NodeJS.ErrnoException | undefined)?.code === 'ETIMEDOUT')
    result = spawnSync(command, args, options)
  if (result.status !== 0)
    throw new Error(`${command} ${args.join(' ')}: ${result.stdout}${result.stderr}${result.error ?? ''}`)
  return result
}

/** Runs a job from ESM and from CommonJS, on an embedded server unless a port is given. */
export function checkLibraries(t: Test, project: string, node = process.execPath, port = ''): void {
  copyFileSync(join(ROOT, 'test/project/install/consumer.cjs'), join(project, 'consumer.cjs'))
  const canRequireEsm = run(project, [node, '-p', 'process.features.require_module']).stdout.includes('true')
  const flags = canRequireEsm ? ['--no-experimental-require-module'] : []
  for (const loader of ['import', 'require']) {
    const { stdout } = run(project, [node, ...flags, 'consumer.cjs', loader, port].filter(Boolean))
    t.equal(stdout, 'handled OK MessageQueue Materializer true\n', loader)
  }
}
