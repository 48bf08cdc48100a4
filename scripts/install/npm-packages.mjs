// Provides the npm packages of the build where npm has not: for `npm pack` in a fresh clone, --omit=dev, a global
// install, and a rebuild inside an installed package.

import * as fs from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { root, runStep } from './steps.mjs'

export const manifest = JSON.parse(fs.readFileSync(join(root, 'package.json'), 'utf8'))

const localPath = name => join(root, 'node_modules', name)

/** Where a dependency is installed, which may be above this package. */
export function packageDirectory(name) {
  const candidates = createRequire(import.meta.url).resolve.paths(name)
  return fs.realpathSync(candidates.map(path => join(path, name)).find(fs.existsSync) ?? localPath(name))
}

export function npmInstall(title, cwd, flags = []) {
  // The calling npm exports its own flags as environment variables.
  const inherited = /^npm_config_(global|location|prefix|omit|include|production|only|dry_run|package_lock_only)$/i
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !inherited.test(name)))
  const args = ['install', '--ignore-scripts', '--no-save', '--no-audit', '--no-fund', '--prefer-offline', ...flags]
  return runStep(title, 'npm', args, { cwd, env, shell: process.platform === 'win32' })
}

export async function requireDependencies() {
  // The last two are the links to the workspaces.
  const names = [...Object.keys(manifest.dependencies), 'millrace-client', 'millrace-shared']
  if (names.every(name => fs.existsSync(localPath(name)))) return
  const hasDevDependencies = fs.existsSync(localPath('typescript'))
  await npmInstall('installing the dependencies with npm', root, hasDevDependencies ? [] : ['--omit=dev'])
}

/** Calls `build` with these packages in node_modules. Those that were missing are removed afterwards. */
export async function withBuildTools(tools, build) {
  const missing = [...new Set(tools)].filter(name => !fs.existsSync(localPath(name)))
  if (missing.length === 0) return build()
  const directory = fs.mkdtempSync(join(tmpdir(), 'millrace-tools-'))
  try {
    const versions = { ...manifest.dependencies, ...manifest.devDependencies }
    const dependencies = Object.fromEntries(missing.map(name => [name, versions[name]]))
    fs.writeFileSync(join(directory, 'package.json'), JSON.stringify({ dependencies }))
    const lockfile = join(root, 'package-lock.json')
    if (fs.existsSync(lockfile)) fs.copyFileSync(lockfile, join(directory, 'package-lock.json'))
    await npmInstall(`installing ${missing.join(', ')} with npm, for this build only`, directory)
    for (const name of missing) {
      fs.mkdirSync(dirname(localPath(name)), { recursive: true })
      removeLink(localPath(name))
      fs.symlinkSync(join(directory, 'node_modules', name), localPath(name), 'junction')
    }
    await build()
  } finally {
    for (const name of missing) removeLink(localPath(name))
    fs.rmSync(directory, { recursive: true, force: true })
  }
}

function removeLink(path) {
  if (fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) fs.unlinkSync(path)
}

/**
 * `npm install -g <git URL>` prepares its temporary clone with a second npm, which inherits -g and replaces the
 * destination with a link to the clone. The package would be unpacked through that link and deleted with the clone.
 * The second npm also deletes whatever was in the destination, so package.json must bundle at least one dependency:
 * that makes npm finish this package before it unpacks the others into it.
 */
export function restoreGlobalDestination() {
  const { npm_config_global_prefix: prefix, _PACOTE_NO_PREPARE_: isSecondNpm } = process.env
  if (prefix === undefined || isSecondNpm || !/_cacache[\\/]tmp[\\/]git-clone[^\\/]*$/.test(root)) return
  const destination = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules', manifest.name)
  if (!fs.existsSync(destination) || fs.realpathSync(destination) !== root) return
  fs.unlinkSync(destination)
  fs.mkdirSync(destination)
}
