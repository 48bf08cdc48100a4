// Prepares a release's tests and examples to run against this checkout's build.

import * as fs from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import type { BuildOptions, Plugin } from 'esbuild'
import { ROOT } from '../../support/sources.js'
import { fingerprintOf } from './fingerprint.js'
import { entryPointsOf, filesAt, unpack } from './history.js'
import type { Release } from './history.js'
import { publicUse } from './public-use.js'
import type { Provider, PublicUse } from './public-use.js'

export interface OldTest extends Omit<PublicUse, 'text'> {
  /** The path in the release. */
  readonly file: string
  readonly program: string
  /** Tests with equal fingerprints make the same use of the package. */
  readonly fingerprint: string
}

/** Tests use these private names to prepare or inspect data, and keep the release's own code for them. */
const TEST_AIDS = ['FakeClock', 'encodeBlob', 'encodeLane', 'lowestOf', 'queueKeys', 'storageKeys']
/** These private names start a server on a controlled clock. They come from the new dist/. */
const SERVER_PARTS = new Map([
  ['MillraceServer', 'server/server.js'],
  ['Config', 'config/config.js'],
])
const BUNDLE = {
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: 'node20',
  packages: 'external',
  metafile: true,
  logLevel: 'error',
  tsconfigRaw: { compilerOptions: { useDefineForClassFields: false } },
} satisfies BuildOptions

const read = (path: string): string => fs.readFileSync(path, 'utf8')

/** Returns a function that makes the Provider for a file under test/. */
async function providers(directory: string): Promise<(path: string) => Provider> {
  const entries = await Promise.all(
    Array.from(entryPointsOf(directory), async ([specifier, source]) => {
      const { metafile } = await build({ ...BUNDLE, entryPoints: [source], write: false })
      const inputs = Object.keys(metafile.inputs).map(path => fs.realpathSync(path))
      return { specifier, source, inputs, names: Object.values(metafile.outputs)[0].exports }
    }),
  )
  return path => (module, name) => {
    const target = join(dirname(path), module.replace(/\.js$/, '.ts'))
    if (!module.startsWith('.') || !target.startsWith(join(directory, 'src'))) return module
    const entry =
      entries.find(({ source }) => source === target) ??
      entries.find(({ inputs, names }) => inputs.includes(target) && names.includes(name))
    if (entry !== undefined) return entry.specifier
    if (SERVER_PARTS.has(name)) return pathToFileURL(join(directory, 'dist', SERVER_PARTS.get(name)!)).href
    return TEST_AIDS.includes(name) || !path.endsWith('.test.ts') ? module : undefined
  }
}

/** Inside `directory`, the package's name then stands for the new build. */
function installBuild(directory: string): void {
  // Tests write their programs into dist/, so a link would not do.
  const filter = (path: string): boolean => !/\/program-\w+$|\.map$/.test(path)
  for (const name of ['package.json', 'dist']) {
    fs.cpSync(join(ROOT, name), join(directory, name), { recursive: true, filter })
  }
  for (const name of ['lua', 'native']) fs.symlinkSync(join(ROOT, name), join(directory, name))
}

const sourcesOf = (release: Release, directory: string): string[] =>
  release.libraryTests!.flatMap(path => filesAt(join(directory, path)))

/** Returns the paths of the release's test files, relative to `directory`. */
export function unpackTests(release: Release, directory: string): string[] {
  unpack(release, directory, ['package.json', 'README.md', 'bench', 'docs', 'examples', 'src', 'test'])
  return sourcesOf(release, directory)
    .map(path => relative(directory, path))
    .filter(file => file.endsWith('.test.ts'))
}

/** @param unwantedIn gives the titles of a file's cases that must not run */
export async function prepareTests(
  release: Release,
  directory: string,
  entryPoints: string[],
  unwantedIn: (file: string) => string[],
): Promise<OldTest[]> {
  const providerFor = await providers(directory)
  installBuild(directory)
  const uses = new Map<string, PublicUse>()
  const rewrite = (path: string): PublicUse => {
    if (!uses.has(path)) {
      uses.set(path, publicUse(read(path), providerFor(path), unwantedIn(relative(directory, path))))
      fs.writeFileSync(path, uses.get(path)!.text)
    }
    return uses.get(path)!
  }
  const plugin: Plugin = {
    name: 'public-use',
    setup(bundler) {
      bundler.onResolve({ filter: /^\..*\.js$/ }, ({ path, resolveDir, kind }) => {
        // Helpers load the code of other deployments on demand, and only a single server is used.
        if (kind === 'dynamic-import') return { external: true }
        const source = join(resolveDir, path.replace(/js$/, 'ts'))
        return { path: source, sideEffects: !source.startsWith(join(directory, 'src')) }
      })
      // A package that only unused code imports is then not loaded.
      bundler.onResolve({ filter: /^[^./]/ }, () => ({ external: true, sideEffects: false }))
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const text = path.startsWith(join(directory, 'test')) ? rewrite(path).text : read(path)
        return { loader: 'ts', contents: text.replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path))) }
      })
    },
  }
  // A test may hand a file beside it to the compiler without importing it.
  for (const path of sourcesOf(release, directory)) if (/(?<!\.test)\.ts$/.test(path)) rewrite(path)
  const places = { absWorkingDir: directory, outbase: '.', outdir: '.' }
  const { metafile } = await build({ ...BUNDLE, ...places, entryPoints, sourcemap: true, plugins: [plugin] })
  // Without its sources, no test can start the release's own server or libraries by mistake.
  fs.rmSync(join(directory, 'src'), { recursive: true })
  return entryPoints.map(file => {
    const output = file.replace(/ts$/, 'js')
    const { inputs } = metafile.outputs[output]
    const [use, program] = [rewrite(join(directory, file)), join(directory, output)]
    // A unit test of one of the TEST_AIDS would check only the release's own code.
    const usesBuild = /from "millrace\b|dist\/|examples\/|"typescript"/.test(read(program))
    const fingerprint = fingerprintOf(directory, Object.keys(inputs))
    return { ...use, hasCases: use.hasCases && usesBuild, file, program, fingerprint }
  })
}
