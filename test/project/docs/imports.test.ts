// The manual and the examples use one name for each library, and that name has what they import.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { filesIn, ROOT, textOf } from '../../support/sources.js'

const OWN_GUIDES: Record<string, string> = {
  'docs/guides/queue-library.md': 'millrace-client/queue',
  'docs/guides/recovery-worker.md': 'millrace-client/worker',
}
const files = ['README.md', ...filesIn('docs', ['.md']), ...filesIn('examples', ['.mjs'])]
const imports = files.flatMap(file =>
  [...textOf(file).matchAll(/import \{([^}]*)\} from '(millrace[^']*)'/g)].flatMap(([, names, from]) =>
    names.match(/\w+/g)!.map(name => ({ file, name, from })),
  ),
)

function isTaught({ file, name, from }: (typeof imports)[number]): boolean {
  if (from === 'millrace') return name === 'startServer'
  if (file in OWN_GUIDES) return from === OWN_GUIDES[file]
  return /^millrace-client(\/mailbox)?$/.test(from)
}

t.test('libraries come from the client package', async t => {
  t.same(
    imports.filter(found => !isTaught(found)),
    [],
  )
})

t.test('in the clone and its examples, `import` and `require` give the same value for each name', async t => {
  const checks = imports
    .filter(({ from }) => from !== 'millrace')
    .map(
      ({ name, from }, n) =>
        `import { ${name} as a${n} } from '${from}'; console.log(a${n} === require('${from}').${name})`,
    )
  checks.unshift("import { createRequire } from 'node:module'; const require = createRequire(`${process.cwd()}/`)")
  for (const cwd of [ROOT, join(ROOT, 'examples')]) {
    const output = execFileSync(process.execPath, ['--input-type=module'], { cwd, input: checks.join('\n') })
    t.same([...new Set(output.toString().trim().split('\n'))], ['true'])
  }
})
