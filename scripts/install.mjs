// The `prepare` script: builds whatever is out of date. npm runs it in a clone, for a git URL and before packing, but
// not when it installs a tarball. Inside an installed package it rebuilds the native code for that machine.
// With --if-missing, any existing build is left alone.

import './install/node-version.mjs'
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { addonTarget, lmdbTarget } from './install/native.mjs'
import { requireDependencies, restoreGlobalDestination, withBuildTools } from './install/npm-packages.mjs'
import { programTarget } from './install/program.mjs'
import { buildTarget, exitOnInstallError, report, root } from './install/steps.mjs'
import { requirePackages, TOOLCHAIN } from './install/system-packages.mjs'

const exists = path => existsSync(join(root, path))
const canRunServer = () => process.platform === 'linux' && 'glibcVersionRuntime' in process.report.getReport().header

/** TypeScript is compiled on one core, so it runs beside the native code. */
async function buildTargets(targets) {
  const native = targets.filter(target => target !== programTarget)
  const groups = availableParallelism() > 1 ? [native, targets.filter(target => target === programTarget)] : [targets]
  // The build tools are removed afterwards, so a failure waits for the other group.
  const outcomes = await Promise.allSettled(
    groups.map(async group => {
      for (const target of group) await buildTarget(target)
    }),
  )
  for (const { status, reason } of outcomes) if (status === 'rejected') throw reason
}

async function install() {
  const isClone = exists('src')
  const buildsServer = canRunServer() && process.env.MILLRACE_LIBRARIES_ONLY !== '1'
  const wanted = [...(buildsServer ? [addonTarget, lmdbTarget] : []), ...(isClone ? [programTarget] : [])]
  const targets = wanted.filter(target => !target.stamp().isCurrent)
  const tools = targets.flatMap(target => target.tools)
  if (!buildsServer) report('building the client libraries only, without the server')
  if (tools.includes('node-gyp')) await requirePackages(TOOLCHAIN, 'to compile the server')
  if (isClone) await requireDependencies()
  await withBuildTools(tools, () => buildTargets(targets))
  restoreGlobalDestination()
  if (targets.length > 0) report('the build is complete')
}

const isBuilt = exists('dist/millrace.js') && (exists('native/build/Release/millrace.node') || !canRunServer())
if (!(isBuilt && process.argv.includes('--if-missing'))) await install().catch(exitOnInstallError)
