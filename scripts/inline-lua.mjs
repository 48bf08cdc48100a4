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

/** Keeps the includes, and the line numbers that errors name. */
export function withoutComments(lua) {
  return lua.replace(/^ *--(?! include \S+\.lua$)(?!\[).*/gm, '')
}

/** Takes TypeScript or JavaScript, and moves no code to another line. `edit` changes the text of each script. */
export function withInlinedLua(code, edit = lua => lua) {
  function inlined(_, library) {
    const files = Object.entries({ ...luaFiles(library), ...luaFiles('client', '../client/') })
    const texts = Object.fromEntries(files.map(([name, lua]) => [name, edit(lua)]))
    return `LuaScripts.of(/* lua/${library} */ ${JSON.stringify(texts)})`
  }
  return code.replace(INLINED, inlined).replace(DIRECTORY, inlined)
}
