// Everything the manual refers to exists: pages, anchors, source paths and npm scripts. External links are not fetched.

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { anchorOf } from '../../support/document-program.js'
import { filesIn, ROOT, textOf } from '../../support/sources.js'

const SOURCE_DIRECTORIES = ['src', 'native', 'client', 'shared', 'scripts', 'test', 'bench', 'examples']
const REPOSITORY_PATH = new RegExp(`(?<=[\`\\s])(?:docs|${SOURCE_DIRECTORIES.join('|')})/[\\w./-]*[\\w/]`, 'g')
const pages = [
  'README.md',
  'CONTRIBUTING.md',
  'CHANGELOG.md',
  ...['docs', 'bench', 'examples', 'test'].flatMap(directory => filesIn(directory, ['.md'])),
]

const exists = (path: string): boolean => existsSync(join(ROOT, path))
const proseOf = (page: string): string => textOf(page).replace(/^ *```[\s\S]*?^ *```/gm, '')

/** Heading anchors as GitHub derives them; a repeated heading gets a numeric suffix. */
function anchorsOf(page: string): Set<string> {
  const anchors = new Set<string>()
  for (const [, heading] of proseOf(page).matchAll(/^#+ (.+)$/gm)) {
    const slug = anchorOf(heading)
    let anchor = slug
    for (let n = 1; anchors.has(anchor); n++) anchor = `${slug}-${n}`
    anchors.add(anchor)
  }
  return anchors
}

/** Local link targets, relative to the repository root, with their anchors. */
function linksOf(page: string): string[] {
  const prose = proseOf(page).replace(/`[^`]*`/g, '')
  return Array.from(prose.matchAll(/(?<=\]\(|^\[[^\]]+\]: )[^\s)]+/gm), ([target]) => target)
    .filter(target => !/^[a-z]+:/.test(target))
    .map(target => (target.startsWith('#') ? page + target : join(dirname(page), target)))
}

function resolves(target: string): boolean {
  const [path, anchor] = target.split('#')
  return exists(path) && (anchor === undefined || anchorsOf(path).has(anchor))
}

function broken(files: string[], referencesOf: (file: string) => string[], isValid = resolves): string[] {
  return files.flatMap(file => referencesOf(file).flatMap(target => (isValid(target) ? [] : [`${file}: ${target}`])))
}

const matching =
  (pattern: RegExp) =>
  (file: string): string[] =>
    textOf(file).match(pattern) ?? []

t.test('links lead to existing files and headings', async t => {
  t.same(broken(pages, linksOf), [])
})

t.test('every page is reachable from the README or the index of the manual', async t => {
  const reached = new Set(['README.md', 'docs/README.md'])
  for (const page of reached) {
    for (const [path] of linksOf(page).map(target => target.split('#'))) if (pages.includes(path)) reached.add(path)
  }
  t.same(
    pages.filter(page => !reached.has(page)),
    [],
  )
})

t.test('source paths named in the manual exist', async t => {
  t.same(broken(pages, matching(REPOSITORY_PATH)), [])
})

t.test('npm scripts named in the manual exist', async t => {
  const { scripts } = JSON.parse(textOf('package.json')) as { scripts: Record<string, string> }
  t.same(
    broken(pages, matching(/(?<=npm run )\w[\w:-]*/g), name => name in scripts),
    [],
  )
})

t.test('pages named in the source exist', async t => {
  const sources = SOURCE_DIRECTORIES.flatMap(directory => filesIn(directory, ['.ts', '.mjs', '.cc', '.h', '.lua']))
  sources.push(...filesIn('deploy', ['.yaml', '.yml', '.conf', '.service', '.txt']))
  t.same(broken(sources, matching(/(?<![\w/])docs\/[\w./#-]*\w/g)), [])
})
