// The names in this node's timelines, as the writer process remembers them. Listing a mounted bucket takes a request
// for each file, so a timeline is listed once; after that, a few of its files at a time are checked for being there.

import { access, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { hasCode } from '../base/durable-file.js'
import { timelineOf } from './catalog.js'
import type { Timeline } from './catalog.js'

const CHECKED_AT_ONCE = 100

export class Listing {
  readonly #archive: string
  readonly #name: string
  #names: Set<string> | undefined
  #reading: Promise<Set<string>> | undefined
  #cursor: Iterator<string> | undefined
  #isChecking = false
  /** Files that somebody else has deleted, until they are taken. */
  readonly lost: string[] = []

  constructor(archive: string, name: string) {
    this.#archive = archive
    this.#name = name
  }

  /** @throws the system's error */
  async timeline(): Promise<Timeline> {
    return timelineOf(this.#archive, this.#name, await this.#read())
  }

  async add(file: string): Promise<void> {
    ;(await this.#read()).add(file)
  }

  /** Call before the file is deleted, so that it is not taken for lost. */
  drop(file: string): void {
    this.#names?.delete(file)
  }

  /** Lists the directory again, to find all that is lost. Names that are being added or dropped stay as they are. */
  async refresh(): Promise<void> {
    const known = [...(await this.#read())]
    const present = new Set(await listDirectory(join(this.#archive, this.#name)))
    for (const file of known) if (!present.has(file)) this.#lose(file)
  }

  /** Goes on through the files where the last call stopped. Never rejects. */
  async checkSome(): Promise<void> {
    if (this.#isChecking || this.#names === undefined) return
    this.#isChecking = true
    this.#cursor ??= this.#names.values()
    for (let left = CHECKED_AT_ONCE; left > 0 && this.#cursor !== undefined;) {
      const { done, value: file } = this.#cursor.next()
      if (done === true) this.#cursor = undefined
      else if (!file.endsWith('.idle')) {
        left--
        if (await isMissing(join(this.#archive, this.#name, file))) this.#lose(file)
      }
    }
    this.#isChecking = false
  }

  #lose(file: string): void {
    if (this.#names!.delete(file)) this.lost.push(file)
  }

  #read(): Promise<Set<string>> {
    return (this.#reading ??= listDirectory(join(this.#archive, this.#name)).then(
      names => (this.#names = new Set(names)),
      error => {
        this.#reading = undefined
        throw error
      },
    ))
  }
}

export class Listings {
  readonly #byPath = new Map<string, Listing>()

  of(archive: string, timeline: string): Listing {
    const path = join(archive, timeline)
    return this.#byPath.getOrInsertComputed(path, () => new Listing(archive, timeline))
  }

  /** It is listed again if it is needed. */
  forget(archive: string, timeline: string): void {
    this.#byPath.delete(join(archive, timeline))
  }
}

/** One that does not exist is empty. */
export function listDirectory(path: string): Promise<string[]> {
  return readdir(path).catch(error => (hasCode(error, 'ENOENT') ? [] : Promise.reject(error)))
}

/** Any other failure says nothing about the file. */
export function isMissing(path: string): Promise<boolean> {
  return access(path).then(
    () => false,
    error => hasCode(error, 'ENOENT'),
  )
}
