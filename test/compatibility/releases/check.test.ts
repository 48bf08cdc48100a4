// The parts of the release check, on small packages and test files of their own.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { fingerprintOf, unchangedTests } from './fingerprint.js'
import { checkTypes } from './old-types.js'
import { publicUse } from './public-use.js'
import { judge } from './verdict.js'

const RELEASED = `
  export class Job { #secret = 1; id = '' }
  export interface Options { handler: (job: Job) => unknown; limit?: number }
  export class Worker { static start(options: Options): void {} }
  export function add(fields: Record<string, string>): void {}
  export function finish(job: Job): void {}
  export const removed = 1`
const CHANGED = `
  export declare class Job { #private; id: string; added: number }
  export interface Options { handler: (job: Job) => unknown }
  export declare class Worker {
    static start(options: { batch: number; handler: (jobs: Job[]) => unknown }): void
    static start(options: Options): void
  }
  export declare function add<Fields extends object>(fields: Fields): void
  export declare function finish(job: Job, added?: number): void`

t.test('the probes find each kind of break, and accept additions', SLOW, async t => {
  const directory = tempDir(t)
  const [source, build] = [join(directory, 'index.ts'), join(directory, 'built.d.ts')]
  writeFileSync(source, RELEASED)
  writeFileSync(build, CHANGED)
  const { passed, failures } = checkTypes(directory, new Map([['lib', source]]), new Map([['lib', build]]))
  t.strictSame(Array.from(failures.keys(), name => name.replace('types > lib > ', '')).sort(), [
    'Options.limit > assigned',
    'Options.limit > given',
    'Options.limit > read',
    'Worker.start > overridden',
    'Worker.start > wrapped handler',
    'add > Parameters[0]',
    'removed > exists',
    'removed > read',
  ])
  t.equal(passed, 2, 'Job and finish')
})

const IMPORTS = "import t from 'tap'\nimport { open, secret } from './source.js'\n"
const provider = (_: string, name: string) => (name === 'open' ? 'lib' : undefined)

t.test('only the cases that reach a private name or are unwanted are removed', async t => {
  const file = `${IMPORTS}
    const helper = () => ({ secret })
    t.test('indirect', t => t.ok(helper()))
    t.test('unwanted', t => t.ok(open))
    t.test('group', t => {
      t.test('direct', t =>
        t.ok(secret))
      t.test('same spelling', t => t.ok(open.secret(secret => secret)))
    })`
  const { text, ...use } = publicUse(file, provider, ['unwanted', 'absent'])
  t.strictSame(use, { hasCases: true, privateCases: ['indirect', 'direct'], omitted: ['unwanted'] })
  t.strictSame(text.match(/'.*?'/g), ["'tap'", "'lib'", "'group'", "'same spelling'"])
  t.equal(text.split('\n').length, file.split('\n').length)
})

t.test('a file whose groups lose all their cases has nothing to run', async t => {
  const file = `${IMPORTS}t.test('group', t => { t.teardown(open); t.test('case', t => t.ok(secret)) })`
  t.equal(publicUse(file, provider).hasCases, false)
})

t.test('a failure that is not listed and a name that matches no failure are both reported', async t => {
  t.strictSame(judge(['file > add', 'file > fixed'], ['file > add > should be equal', 'file > addMany']), {
    unlisted: ['file > addMany'],
    stale: ['file > fixed'],
  })
})

t.test('a test keeps its fingerprint when it moves or is marked as slow, but not when it changes', async t => {
  const fingerprint = (folder: string, text: string, data = '1'): string => {
    const directory = tempDir(t)
    mkdirSync(join(directory, folder), { recursive: true })
    writeFileSync(join(directory, folder, 'keys.jsonl'), data)
    writeFileSync(join(directory, folder, 'a.test.ts'), `${text}\nload('${folder}/keys.jsonl')`)
    return fingerprintOf(directory, [`${folder}/a.test.ts`])
  }
  const text = "t.test('a', t => t.equal(f(), 1))"
  const original = fingerprint('test/old', text)
  t.equal(fingerprint('test/new/place', `// Moved.\n${text.replace(',', ', SLOW,')}`), original)
  t.not(fingerprint('test/old', text.replace('1', '2')), original)
  t.not(fingerprint('test/old', text, '2'), original)
})

t.test('a test is left to the checkout only while it, its helpers and its documents are unchanged', async t => {
  const files = {
    'test/a.test.ts': "import { check } from './helper.js'\ncheck(documentedRights('docs/rights.md'))",
    'test/helper.ts': "export { check } from './inner.js'\ndocumentedRights('docs/prose.md')",
    'test/inner.ts': "import { f } from '../src/f.js'\nexport const check = () => f('docs/page.md')",
    'docs/rights.md': 'ACL SETUSER app',
    'docs/prose.md': 'ACL SETUSER app\n```',
    'docs/page.md': 'text',
    'src/f.ts': '',
  }
  const treeWith = (changed?: string): string => {
    const directory = tempDir(t)
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true })
      writeFileSync(join(directory, path), path === changed ? `${text}\nmore()` : text)
    }
    return directory
  }
  const release = treeWith()
  const isUnchanged = (checkout: string) => unchangedTests(['test/a.test.ts'], release, checkout).length === 1
  const harmless = Object.keys(files).filter(path => isUnchanged(treeWith(path)))
  t.same(harmless, ['docs/prose.md', 'src/f.ts'])
  const without = treeWith()
  rmSync(join(without, 'test/a.test.ts'))
  t.equal(isUnchanged(without), false, 'the checkout has deleted it')
})
