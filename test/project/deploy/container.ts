// Runs what a container of the Dockerfile would run, as a local process. Its paths are moved below a directory, and
// a loopback address takes the place of "all addresses".

import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { MAIN } from '../../../bench/harness/programs.js'
import { findOnPath, NODE_READY } from '../../../src/cli/cluster/local-process.js'
import { textOf } from '../../support/sources.js'
import type { Teardown } from '../../support/temp-dir.js'
import { WatchedProcess } from '../../support/watched-process.js'

export interface ContainerSpec {
  /** Stands for the container's file system. */
  readonly root: string
  readonly address?: string
  readonly entrypoint?: readonly string[]
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** Contents by path in the container. */
  readonly files?: Readonly<Record<string, string>>
}

const DOCKERFILE = textOf('Dockerfile')
  .split(/^FROM /m)
  .at(-1)!
const ENTRYPOINT = JSON.parse(/^ENTRYPOINT (.*)/m.exec(DOCKERFILE)![1]) as string[]
const WORKDIR = /^WORKDIR (.*)/m.exec(DOCKERFILE)![1]
const ENV = Object.fromEntries(
  Array.from(DOCKERFILE.matchAll(/^ENV (?!PATH=)(\w+)="?(.*?)"?$/gm), ([, name, value]) => [name, value]),
)
const OWN_PATH = /(?<=^|[ =])\/(?=(data|archive|etc\/millrace|var\/(lib|log)\/millrace)\b)/gm
const ALL_ADDRESSES = /(?<=^|bind )\*( -::\*)?$/gm

export function needs(program: string): { skip: string | false } {
  return { skip: findOnPath(program) === undefined && `${program} is not on the PATH` }
}

export function relocated(text: string, root: string, address = '127.0.0.1'): string {
  return text.replace(OWN_PATH, `${root}/`).replace(ALL_ADDRESSES, address)
}

function commandOf({ root, address, entrypoint = ENTRYPOINT, args, env, files = {} }: ContainerSpec): string[] {
  const local = (text: string): string => relocated(text, root, address)
  mkdirSync(local(WORKDIR), { recursive: true })
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), local(text))
  }
  const variables = Object.entries({ ...ENV, ...env }).map(([name, value]) => `${name}=${local(value)}`)
  const [program, ...words] = [...entrypoint, ...args].map(local)
  return ['env', `--chdir=${local(WORKDIR)}`, ...variables, program === 'millrace' ? MAIN : program, ...words]
}

/** Resolves when the server is ready. */
export async function startContainer(t: Teardown, spec: ContainerSpec): Promise<WatchedProcess> {
  const server = new WatchedProcess('the container', commandOf(spec), NODE_READY)
  t.teardown(() => server.kill())
  await server.start()
  return server
}

/** Resolves when it has exited. */
export function runContainer(spec: ContainerSpec): Promise<{ status: number; output: string }> {
  const [program, ...args] = commandOf(spec)
  return new Promise(resolve =>
    execFile(program, args, (error, stdout, stderr) =>
      resolve({ status: error === null ? 0 : Number(error.code ?? -1), output: stdout + stderr }),
    ),
  )
}
