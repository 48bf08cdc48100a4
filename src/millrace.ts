#!/usr/bin/env -S node --v8-pool-size=1 --max-semi-space-size=4
// The built program: runs main and all that it imports, which scripts/build.mjs has joined and compiled to bytecode
// (docs/internals/execution.md#runtime). Under another Node, or with other flags, the source is compiled instead.
// With more helper threads than one, V8's collections wait for those that have no core. Node would let the young
// generation take 128 MiB.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import * as errors from './base/errors.js'

// An older Node may not even parse what is loaded below.
const [major, minor] = process.versions.node.split('.').map(Number)
if (major < 26 || (major === 26 && minor < 8)) {
  process.stderr.write(`millrace: Node.js 26.8 or later is needed, and this is ${process.version}\n`)
  process.exit(1)
}

/** The build makes this bundle from cli/tools.ts. */
const tools: unknown = await import(new URL('bundles/tools.js', import.meta.url).href)
/** Subcommands are loaded when they are asked for, and throw errors that the program must know by their classes. */
const APART: Readonly<Record<string, unknown>> = { './base/errors.js': errors, './cli/tools.js': tools }

type Program = (require: (name: string) => unknown, programUrl: string) => void

const filename = fileURLToPath(new URL('program.js', import.meta.url))
// V8 checks only its version number and flags, which differently patched Node releases can share.
const runtime = JSON.stringify([process.platform, process.arch, process.versions])
const cachedData = readFileSync(`${filename}.runtime`, 'utf8') === runtime ? readFileSync(`${filename}.v8`) : undefined
const script = new Script(readFileSync(filename, 'latin1'), { filename, cachedData })
const require = createRequire(import.meta.url)
const program = script.runInThisContext() as Program
program(name => APART[name] ?? require(name), import.meta.url)
