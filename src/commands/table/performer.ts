// A command's parse() and run() as one function with code of its own. V8 learns by the place in the source: where all
// commands are called from one place it inlines none, and each call makes its Args and options on the heap. From a
// place of its own both are inlined, and those objects are never made (docs/decisions/0028). Used by: table.

import { compileFunction } from 'node:vm'
import type { Request } from '../../resp/request.js'
import { Args } from './args.js'
import type { CommandContext } from './context.js'
import type { CommandSpec } from './spec.js'

/** Parses the request and runs it. @throws what those do */
export type Perform = (ctx: CommandContext, request: Request) => void

const SOURCE = 'return function perform(ctx, request) { run(ctx, parse(new Args(request, argsAt, ctx.db))) }'

/** @param argsAt index of the first argument behind the command's name */
export function performerOf({ name, parse, run }: CommandSpec<unknown>, argsAt: number): Perform {
  const make = compileFunction(SOURCE, ['parse', 'run', 'Args', 'argsAt'], { filename: `command ${name}` })
  return make(parse, run, Args, argsAt) as Perform
}
