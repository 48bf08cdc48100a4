// Reads what the server has stored for the queue, with the documented commands, between two events of the simulation.

import Parser from 'redis-parser'
import { requestOf } from '../../../../src/resp/request.js'
import type { MillraceServer } from '../../../../src/server/server.js'
import { FakeTransport } from '../../../support/exec-harness.js'
import { rule } from '../jobs.js'
import { WHOLE_QUEUE } from './model.js'
import type { JobRecord, Letter, Life, Schedule } from './model.js'

/** The tag puts the queue and its dead letters on the first shard. */
export const QUEUE = '{b}'

export function fieldsOf(words: any[]): Record<string, any> {
  const fields = {}
  for (let i = 0; i < words.length; i += 2) fields[words[i]] = words[i + 1]
  return fields
}

export class Stored {
  #server!: MillraceServer
  #session!: ReturnType<MillraceServer['network']['accept']>
  #writes = -1
  #reply: any
  readonly #parser = new Parser({
    returnReply: reply => (this.#reply = reply),
    returnError: error => rule(8, false, `the queue cannot be read: ${error}`),
  })
  readonly #ids = new Set<string>()
  /** By entry ID, or by job ID while there is no entry, because a record can outlast its entry. */
  readonly #data = new Map<string, number>()
  /** By job ID and data, because a letter does not show when its job was added. */
  readonly #added = new Map<string, number>()
  #lastEntry = '0-0'

  follow(server: MillraceServer): void {
    this.#server = server
    this.#session = server.network.accept(new FakeTransport())
    this.#writes = -1
  }

  /** Call when the stream is deleted, since the next one may use its entry IDs again. */
  forgetEntries(): void {
    this.#lastEntry = '0-0'
  }

  get hasChanged(): boolean {
    return this.#writes !== this.#server.durability.sink.journal.commands
  }

  /** The schedules come first, because they cause jobs. */
  read(): Map<string, Life> {
    this.#writes = this.#server.durability.sink.journal.commands
    const lives = new Map<string, { record?: JobRecord; letters: Letter[]; schedule?: Schedule; isPaused?: true }>()
    const lifeOf = (id: string) => lives.get(id) ?? lives.set(id, { letters: [] }).get(id)!
    const info = this.ask('XJOBINFO', QUEUE)
    if (info === null) return lives
    if (fieldsOf(this.ask('XCFGGET', QUEUE, 'GROUP', 'workers')).pause) lifeOf(WHOLE_QUEUE).isPaused = true
    for (const [, due, words, name, everyMs] of this.ask('XSCHEDULED', QUEUE, 'NAMES'))
      lifeOf(name).schedule = { data: Number(fieldsOf(words).data), due, everyMs: everyMs ?? undefined }
    for (const [letterId, words] of this.ask('XRANGE', `${QUEUE}:dead`, '-', '+')) {
      const { job, data, 'dead.reason': reason, 'dead.error': error = reason } = fieldsOf(words)
      lifeOf(job).letters.push({
        data: Number(data),
        error,
        added: this.#added.get(`${job} ${data}`)!,
        ended: parseInt(letterId),
      })
    }
    const records = this.#records()
    for (const [id, record] of records) {
      lifeOf(id).record = record
      this.#added.set(`${id} ${record.data}`, record.added)
    }
    const { open, ended } = fieldsOf(info)
    const isCounted = open + ended === records.length && ended === records.filter(([, one]) => one.ended).length
    rule(8, isCounted, `XJOBINFO counts ${open} open and ${ended} ended records of ${records.length}`)
    return lives
  }

  /** Finds the IDs among the entries, since the library and the server make some of them. */
  #records(): [string, JobRecord][] {
    const unrecorded = new Set<string>()
    for (const [, , words] of this.ask('XSCHEDULED', QUEUE)) {
      const { job, data } = fieldsOf(words)
      this.#ids.add(job)
      this.#data.set(job, Number(data))
    }
    for (const [entry, words] of this.ask('XRANGE', QUEUE, `(${this.#lastEntry}`, '+')) {
      const { job, data } = fieldsOf(words)
      this.#ids.add(job)
      this.#data.set(entry, Number(data))
      unrecorded.add((this.#lastEntry = entry))
    }
    const ids = [...this.#ids]
    const records = (ids.length === 0 ? [] : this.ask('XJOBGET', QUEUE, ...ids)).flatMap((words, i) => {
      if (words === null) return []
      const { entry = ids[i], ...record } = fieldsOf(words)
      unrecorded.delete(entry)
      for (const name of ['progress', 'result']) record[name] &&= JSON.parse(record[name])
      return [[ids[i], { ...record, data: this.#data.get(entry) }]]
    })
    rule(8, unrecorded.size === 0, `the new entry ${[...unrecorded]} has no record`)
    return records
  }

  /** Takes the reply before the server would send it, so that no time passes. */
  ask(...command: string[]): any {
    this.#reply = undefined
    this.#session.onRequest(requestOf(command))
    this.#parser.execute(Buffer.concat(this.#session.reply.take()))
    rule(8, this.#reply !== undefined, `${command[0]} was not answered at once`)
    return this.#reply
  }
}
