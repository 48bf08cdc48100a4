// Bundles the web console into dist/console, with the license of every package in the bundle.
// `node scripts/build-console.mjs` rebuilds the console alone.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('..', import.meta.url))
const outdir = join(root, 'dist/console')

function licenseOf(directory) {
  const { name, version } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  const file = readdirSync(directory).find(entry => /^licen[cs]e/i.test(entry))
  if (file === undefined) throw new Error(`${name} is bundled into the console but has no license file`)
  return `${name} ${version}\n\n${readFileSync(join(directory, file), 'utf8').trim()}\n`
}

export async function buildConsole() {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['console/main.tsx', 'console/index.html', 'console/icon.svg'],
    loader: { '.html': 'copy', '.svg': 'copy' },
    // A react-dom that is installed for this build only must not bring a second React.
    alias: { react: 'react' },
    define: { 'process.env.NODE_ENV': '"production"' },
    target: ['chrome123', 'firefox120', 'safari17.5'],
    banner: { js: '/* Third-party licenses: licenses.txt */' },
    legalComments: 'none',
    bundle: true,
    minify: true,
    metafile: true,
    outdir,
  })
  const packages = Object.keys(metafile.inputs).flatMap(path => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [])
  const licenses = [...new Set(packages)].map(path => licenseOf(resolve(root, path))).sort()
  writeFileSync(join(outdir, 'licenses.txt'), licenses.join(`\n${'-'.repeat(80)}\n\n`))
}

if (import.meta.main) await buildConsole()
