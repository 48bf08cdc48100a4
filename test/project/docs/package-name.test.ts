// Anyone can publish an npm package of this name, so nothing that users are told to run may fetch it by that name.

import t from 'tap'
import { filesIn, textOf } from '../../support/sources.js'

const MANAGER = '(?:npm|pnpm|yarn|bun)'
const FETCHING_VERB = '(?:install|i|add|update|up|upgrade|link|exec|x|dlx|create|init)'
const WORDS = '(?: +[^\\s`"\'&|;]+)*?'
const FETCH = `npx|pnpx|bunx|${MANAGER}(?: +(?:-\\S+|global))* +${FETCHING_VERB}`
const BY_NAME = new RegExp(`\\b(?:${FETCH})${WORDS} +(?:--package=)?millrace(?:-client|-shared)?(?![\\w/.-]*[\\w/])`)
/** `npm update -g` looks up by name what is installed under the default prefix. */
const IN_DEFAULT_PREFIX = /\bnpm (?![^`&|;]*--prefix)(?=[^`&|;]*\b(?:install|i|add) )[^`&|;]*(?:-g|--global)\b/

const isUnsafe = (line: string): boolean => BY_NAME.test(line) || IN_DEFAULT_PREFIX.test(line)

t.test('the check tells unsafe commands from safe ones', async t => {
  const unsafe = [
    'Run `npx millrace`.',
    'Run npx millrace.',
    'npx --yes millrace@latest demo',
    'npx --package=millrace node',
    'npm exec -- millrace',
    'run "npm install ioredis millrace"',
    'npm i --prefix /opt/millrace -g millrace',
    'yarn global add millrace',
    'pnpm dlx millrace',
    'pnpm add ioredis millrace-client',
    'npm install [-g] ./millrace-1.1.0.tgz',
    'npm --global install .',
  ]
  const safe = [
    'npm install ./millrace-1.1.0.tgz',
    'npm install millrace-1.1.0.tgz',
    'npm install ./millrace-client-1.2.0.tgz ioredis',
    'npm install -g --prefix /opt/millrace ./millrace-1.1.0.tgz',
    'npm install && millrace --port 7300',
    'After `npm install`, run `millrace`.',
    'npm uninstall -g millrace',
    'node_modules/.bin/millrace',
  ]
  t.same([...unsafe, ...safe].filter(isUnsafe), unsafe)
})

t.test('the manual, the deployment files and the messages have only safe ones', async t => {
  const texts = [
    'README.md',
    'CONTRIBUTING.md',
    'CHANGELOG.md',
    'Dockerfile',
    'bench/README.md',
    'client/README.md',
    ...['docs', 'deploy', 'examples', '.github'].flatMap(directory =>
      filesIn(directory, ['']).filter(file => !file.endsWith('.png')),
    ),
  ]
  const programs = ['src', 'client/src', 'shared/src', 'scripts', 'console'].flatMap(directory =>
    filesIn(directory, ['.ts', '.tsx', '.mjs', '.sh']),
  )
  const isComment = (file: string, line: string): boolean => programs.includes(file) && /^\s*(\/\/|\/?\*)/.test(line)
  const found = [...texts, ...programs].flatMap(file =>
    textOf(file)
      .split('\n')
      .filter(line => isUnsafe(line) && !isComment(file, line))
      .map(line => `${file}: ${line}`),
  )
  t.same(found, [])
})
