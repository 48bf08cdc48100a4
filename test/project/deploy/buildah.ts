// Builds and runs the Dockerfile with buildah, which needs root but no engine. No image is pulled: the base is made of
// Debian's packages and conda-forge's Node.

import { execFile } from 'node:child_process'
import { chownSync, copyFileSync, mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ROOT } from '../../support/sources.js'

/** The part of an OCI image's configuration that an engine acts on. */
export interface ImageConfig {
  readonly User: string
  readonly Entrypoint: readonly string[]
  readonly Volumes: object
  readonly StopSignal?: string
}

const BASE = 'localhost/base'
const IMAGE = 'localhost/millrace'
const CA_BUNDLE = '/etc/ssl/certs/ca-certificates.crt'
const OUTPUT_BYTES_MAX = 64 * 2 ** 20

/** Resolves with its standard output. */
export async function run([program, ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { maxBuffer: OUTPUT_BYTES_MAX })).stdout.trim()
}

export class Image {
  readonly #dir: string
  readonly #buildah: readonly string[]
  #container = ''
  config!: ImageConfig

  /** @param dir holds the base and the layers, which a later build reuses */
  constructor(dir: string) {
    this.#dir = dir
    this.#buildah = ['buildah', '--storage-driver=vfs', `--root=${dir}/storage`, `--runroot=${dir}/run`]
  }

  async build(): Promise<void> {
    if (!(await this.#call('images', '--format={{.Name}}')).split('\n').includes(BASE)) await this.#makeBase()
    const options = ['--isolation=chroot', '--pull-never', '--layers', `--build-arg=BASE=${BASE}`]
    await this.#call('build', ...options, `--tag=${IMAGE}`, ROOT)
    this.config = JSON.parse(await this.#call('inspect', '--type=image', IMAGE)).OCIv1.config
    this.#container = await this.#call('from', '--pull-never', IMAGE)
  }

  async removeContainers(): Promise<void> {
    await this.#call('rm', '--all')
  }

  /** As an engine makes a named volume: with the owner of the directory `path` in the image. */
  async createVolume(dir: string, path: string): Promise<string> {
    const [uid, gid] = (await run(this.command([], ['stat', '--format=%u %g', path]))).split(' ').map(Number)
    mkdirSync(dir)
    chownSync(dir, uid, gid)
    return `--volume=${dir}:${path}`
  }

  /** Runs `words` as the image's user, with its variables and without capabilities, on this machine's network. */
  command(options: readonly string[], words: readonly string[]): string[] {
    const isolation = ['--isolation=chroot', '--cap-drop=all']
    return [...this.#buildah, 'run', ...isolation, ...options, this.#container, '--', ...words]
  }

  #call(...args: string[]): Promise<string> {
    return run([...this.#buildah, ...args])
  }

  /** Like node:26-trixie-slim, it has Node with its headers and npm, but no compiler. */
  async #makeBase(): Promise<void> {
    const container = await this.#call('from', 'scratch')
    const root = await this.#call('mount', container)
    const node = join(this.#dir, 'node')
    await run(['debootstrap', '--variant=minbase', 'trixie', root])
    await run(['micromamba', 'create', '--yes', '--prefix', node, '--channel', 'conda-forge', 'nodejs=26'])
    await run(['cp', '--archive', node, join(root, 'opt/node')])
    for (const dir of [node, join(root, 'var/cache/apt/archives')]) rmSync(dir, { recursive: true })
    for (const name of ['node', 'npm']) symlinkSync(`/opt/node/bin/${name}`, join(root, 'usr/local/bin', name))
    // npm in the image reaches the registry as this machine does.
    copyFileSync(CA_BUNDLE, join(root, 'opt/node/ca.crt'))
    const variables = [
      'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      'npm_config_cafile=/opt/node/ca.crt',
      `npm_config_registry=${await run(['npm', 'config', 'get', 'registry'])}`,
    ]
    await this.#call('config', ...variables.map(variable => `--env=${variable}`), container)
    await this.#call('commit', '--rm', container, BASE)
  }
}
