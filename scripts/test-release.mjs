// npm run test:long -- release: the tests that only a release needs, with the programs that they use. The tests count
// the cases of a program that could not be installed as skipped.

import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exitOnInstallError, report, root, runStep } from './install/steps.mjs'
import { DEPLOYMENT_TOOLS, requirePackages } from './install/system-packages.mjs'
import { RELEASE_TESTS } from './test-files.mjs'

const CONDA_PACKAGES = ['kubernetes-helm=4', 'docker-compose']

/** @param {string} work */
async function testRelease(work) {
  const [tools, earlier] = [join(work, 'tools'), join(work, 'release')]
  const { commit, version } = JSON.parse(readFileSync(join(root, 'scripts/releases.json'), 'utf8')).at(-1)
  const warn = error => report(error.message)
  const create = ['create', '-y', '-p', tools, '-c', 'conda-forge', ...CONDA_PACKAGES]
  await requirePackages(DEPLOYMENT_TOOLS, 'to test the deployment files').catch(warn)
  await runStep('installing helm and docker-compose with micromamba', 'micromamba', create).catch(warn)
  await runStep(`building ${version} from the git history`, 'bash', ['scripts/build-release.sh', commit, earlier])
  const env = {
    INSTALL_ROUTES: 'tarball,client',
    TEST_TIMEOUT_S: '1800',
    ...process.env,
    PATH: `${process.env.PATH}:${tools}/bin`,
    RELEASE_MAIN: join(earlier, 'dist/cli/main.js'),
  }
  const args = ['scripts/test.mjs', '--all', ...RELEASE_TESTS]
  return spawnSync(process.execPath, args, { cwd: root, env, stdio: 'inherit' }).status ?? 1
}

const work = mkdtempDisposableSync(join(tmpdir(), 'millrace-release-'))
process.on('exit', () => work.remove())
process.exitCode = await testRelease(work.path).catch(exitOnInstallError)
