// Records what an output was built from, so that it is built once however often npm runs `prepare`.

import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { root } from './steps.mjs'

export class Stamp {
  #output
  #path
  #digest

  /**
   * Paths are relative to the package.
   * @param inputs files and directories
   * @param settings whatever else the output depends on
   */
  constructor(output, inputs, settings = '') {
    const hash = createHash('sha256').update(`${process.platform} ${process.arch} ${settings}`)
    const add = name => {
      const path = resolve(root, name)
      if (!existsSync(path)) return
      if (!statSync(path).isDirectory()) hash.update(`${name}\0`).update(readFileSync(path))
      else for (const entry of readdirSync(path).sort()) add(join(name, entry))
    }
    inputs.forEach(add)
    this.#digest = hash.digest('hex')
    this.#output = resolve(root, output)
    this.#path = `${this.#output}.stamp`
  }

  get isCurrent() {
    return existsSync(this.#output) && existsSync(this.#path) && readFileSync(this.#path, 'utf8') === this.#digest
  }

  clear() {
    rmSync(this.#path, { force: true })
  }

  write() {
    writeFileSync(this.#path, this.#digest)
  }
}
