// A server, and the tools `read`, `write` and `erase` on it, in this process or as the built program.

import { spawn } from 'node:child_process'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import type { Test } from 'tap'
import type { ToolRun } from '../../../../src/base/tool.js'
import { eraseTool } from '../../../../src/cli/events/erase.js'
import { readTool } from '../../../../src/cli/events/read.js'
import { writeTool } from '../../../../src/cli/events/write.js'
import { startInProcess } from '../../../support/in-process.js'
import { ROOT } from '../../../support/sources.js'
import { tempDir } from '../../../support/temp-dir.js'
import { runTool } from '../admin/tool-run.js'
import type { ToolResult } from '../admin/tool-run.js'

export const PROGRAM = join(ROOT, 'dist/millrace.js')

export interface Line {
  readonly kind?: string
  readonly stream: string
  readonly id: string
  readonly fields: Record<string, string>
}

export interface Running {
  readonly said: { out: string; err: string }
  readonly ended: Promise<number | null>
}

export function linesOf(out: string): Line[] {
  return out
    .split('\n')
    .slice(0, -1)
    .map(line => JSON.parse(line) as Line)
}

export const placesOf = (out: string): string[] => linesOf(out).map(({ stream, id }) => `${stream} ${id}`)

export class Rig {
  /** The server's data directory, if it is in this process. */
  dataDir = ''
  readonly #dir: string

  constructor(
    private readonly t: Test,
    readonly redis: Redis,
    readonly url: string,
  ) {
    this.#dir = tempDir(t)
    redis.on('error', () => undefined)
    t.teardown(() => redis.disconnect())
  }

  static at(t: Test, port: number): Rig {
    return new Rig(t, new Redis({ host: '127.0.0.1', port }), `redis://127.0.0.1:${port}`)
  }

  static async start(t: Test): Promise<Rig> {
    const dataDir = tempDir(t)
    return Object.assign(Rig.at(t, (await startInProcess(t, dataDir)).port), { dataDir })
  }

  /** Commands with semicolons between them. Resolves with the last reply. */
  async run(commands: string): Promise<unknown> {
    let reply: unknown
    for (const [name, ...args] of commands.split(';').map(line => line.trim().split(' '))) {
      reply = await this.redis.call(name, ...args)
    }
    return reply
  }

  read(...args: string[]): Promise<ToolResult> {
    return runTool(readTool, this.url, ...args)
  }

  write(...args: string[]): Promise<ToolResult> {
    return runTool(writeTool, this.url, ...args)
  }

  erase(...args: string[]): Promise<ToolResult> {
    return runTool(eraseTool, this.url, ...args)
  }

  /** In this process. @param onLines runs before the tool goes on */
  start(tool: ToolRun, args: string[], onLines?: () => Promise<unknown>): Running {
    const said = { out: '', err: '' }
    const ended = tool([this.url, ...args], {
      out: text => void (said.out += text),
      err: text => void (said.err += text),
      async lines(bytes) {
        said.out += bytes.toString()
        await onLines?.()
      },
    })
    return { said, ended }
  }

  spawn(name: string, ...args: string[]): Running & { readonly child: ChildProcessWithoutNullStreams } {
    const child = spawn(PROGRAM, [name, this.url, ...args])
    this.t.teardown(() => void child.kill('SIGKILL'))
    const said = { out: '', err: '' }
    child.stdout.setEncoding('utf8').on('data', (text: string) => (said.out += text))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (said.err += text))
    return { child, said, ended: once(child, 'close').then(([status]) => status as number | null) }
  }

  /** Returns its path. */
  file(content: string | Buffer, name = 'input.jsonl'): string {
    writeFileSync(join(this.#dir, name), content)
    return join(this.#dir, name)
  }

  /** The names and values of each entry, with blanks between them. */
  async entries(key: string): Promise<string[]> {
    return (await this.redis.xrange(key, '-', '+')).map(([, fields]) => fields.join(' '))
  }
}

/** Lines with the field `n`, from `from` on. */
export function numbered(count: number, from = 1): string {
  return Array.from({ length: count }, (_, i) => `{"n":${from + i}}\n`).join('')
}
