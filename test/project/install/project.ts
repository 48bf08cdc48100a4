// Checks of a project that has both packages in its node_modules.

import { spawnSync } from 'node:child_process'
import type { SpawnSyncReturns } from 'node:child_process'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** These wait for the registry, which may hang. Some of them also compile the server. */
const NPM_INSTALL = /\bnpm (ci|exec|install|pack|run pack:client)\b/
const INSTALL_TIMEOUT_S = 720

/**
 * Runs a command as from a shell, without the variables of a calling npm. An install that hangs is tried once more.
 * @throws if it fails
 */
export function run(
  cwd: string,
  words: string[],
  variables = {},
  timeoutS = INSTALL_TIMEOUT_S,
): SpawnSyncReturns<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_(registry|cache))/.test(name))
  const env = { ...Object.fromEntries(inherited), ...variables }
  const isInstall = NPM_INSTALL.test(words.join(' '))
  // timeout kills its whole process group, so no child of the first attempt disturbs the second.
  const [command, ...args] = isInstall ? ['timeout', '--signal=KILL', String(timeoutS), ...words] : words
  const attempt = () => spawnSync(command, args, { cwd, env, encoding: 'utf8', maxBuffer: 2 ** 26 })
  let result = attempt()
  if (isInstall && result.signal === 'SIGKILL') result = attempt()
  if (result.status !== 0)
    throw new Error(
      `${command} ${args.join(' ')}: ${result.stdout}${result.stderr}${result.error ?? result.signal ?? ''}`,
    )
  return result
}

/** Runs a job from ESM and from CommonJS, on an embedded server unless a port is given. */
export function checkLibraries(t: Test, project: string, node = process.execPath, port = ''): void {
  copyFileSync(join(ROOT, 'test/project/install/consumer.cjs'), join(project, 'consumer.cjs'))
  for (const loader of ['import', 'require']) {
    const { stdout } = run(project, [node, 'consumer.cjs', loader, port].filter(Boolean))
    t.equal(stdout, 'handled OK MessageQueue Materializer true\n', loader)
  }
}
