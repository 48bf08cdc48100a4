// Puts the libraries' Lua scripts into their code, in both packages, so that an application can bundle them.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './install/steps.mjs'

const DIRECTORY = /(?<== )LuaScripts\.from(?:<\w+>)?\(new URL\('[./]+lua\/(\w+)\/', import\.meta\.url\)\)/g
/** An incremental build keeps a module whose scripts have changed. */
const INLINED = /LuaScripts\.of\(\/\* lua\/(\w+) \*\/ \{.*\}\)/g

function luaFiles(directory, prefix = '') {
  const path = join(root, 'lua', directory)
  return Object.fromEntries(readdirSync(path).map(file => [prefix + file, readFileSync(join(path, file), 'utf8')]))
}

function inlined(_, library) {
  const files = { ...luaFiles(library), ...luaFiles('client', '../client/') }
  return `LuaScripts.of(/* lua/${library} */ ${JSON.stringify(files)})`
}

/** Takes TypeScript or JavaScript, and moves no code to another line. */
export function withInlinedLua(code) {
  return code.replace(INLINED, inlined).replace(DIRECTORY, inlined)
}
