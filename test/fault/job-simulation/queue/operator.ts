// An operator who sends raw stream commands to the queue: adds a second group, rewinds or restores the queue's group,
// or deletes the stream and makes it anew.

import type { Job } from '../../../../client/src/delivery/index.js'
import { time } from '../virtual-time.js'
import { check } from './history.js'
import type { Request } from './model.js'
import { fieldsOf, QUEUE } from './stored.js'
import type { World } from './world.js'

const SECOND_GROUP = 'audit'
const RERUN_MS = 100

export class Operator {
  /** The order keys of the ended jobs that run again just now. */
  readonly rerunKeys: string[] = []
  /** The data of the entries that the last rewind has made unread. */
  #rewound = new Set<number>()
  /** The data of the entries that the second group has yet to read, by entry ID. Undefined without that group. */
  #unread: Map<string, number> | undefined

  constructor(private readonly world: World) {}

  /** Does nothing while the queue or the server is absent. */
  addGroup(): void {
    const { stored, deployment } = this.world
    if (this.#unread !== undefined || deployment.isRestarting || stored.ask('XJOBINFO', QUEUE) === null) return
    this.#unread = new Map()
    this.#send('second group', [['XGROUP', 'CREATE', QUEUE, SECOND_GROUP, '0']])
  }

  /** What the second group reads changes no job. */
  readAsGroup(): void {
    if (this.#unread === undefined || this.world.deployment.isRestarting) return
    this.#unread.clear()
    this.#send('second read', [['XREADGROUP', 'GROUP', SECOND_GROUP, 'c', 'NOACK', 'STREAMS', QUEUE, '>']])
  }

  /** Call after each step. Only the removal of a job may take its entry from the second group. */
  checkUnread(): void {
    if (this.#unread === undefined) return
    const unread = this.#entriesAfter(this.#group(SECOND_GROUP)['last-delivered-id'])
    const lost = [...this.#unread].filter(([id, data]) => !unread.has(id) && !this.world.history.removed.has(data))
    check(13, lost.length === 0, 'an entry is gone that the second group has not read', lost)
    this.#unread = unread
  }

  /**
   * Once all jobs have ended, has their entries delivered again. That changes no job.
   * @param meanwhile may add jobs with new IDs
   */
  async rewind(meanwhile: () => Promise<unknown>): Promise<void> {
    await this.world.drain()
    this.#rewound = new Set(this.#entriesAfter('0').values())
    this.#send('rewind', [['XGROUP', 'SETID', QUEUE, 'workers', '0']])
    this.#readOnce()
    await meanwhile()
    await this.world.until(() => this.#group('workers').lag === 0 && this.#group('workers').pending === 0)
  }

  /** A raw read takes a shorter path through the server than a worker's does. */
  #readOnce(): void {
    const { stored, plans } = this.world
    const reply = stored.ask('XREADGROUP', 'GROUP', 'workers', 'operator', 'COUNT', '3', 'STREAMS', QUEUE, '>')
    const entries: [string, string[]][] = reply?.[0][1] ?? []
    const keys = entries.flatMap(([, words]) => plans[fieldsOf(words).data].orderKey ?? [])
    check(8, new Set(keys).size === keys.length, 'two jobs with one orderKey are delivered together', entries)
    if (entries.length > 0) this.#send('raw read', [['XACK', QUEUE, 'workers', ...entries.map(([id]) => id)]])
  }

  isRerun({ data }: Job<number>): boolean {
    return this.#rewound.has(data)
  }

  async rerun({ id, data }: Job<number>): Promise<string> {
    const { plans, history, note } = this.world
    const { orderKey } = plans[data]
    note('rerun', id)
    if (orderKey !== undefined) this.rerunKeys.push(orderKey)
    history.checkOrderKeys()
    await time.sleep(RERUN_MS)
    if (orderKey !== undefined) this.rerunKeys.splice(this.rerunKeys.indexOf(orderKey), 1)
    return 'result of a rerun'
  }

  /** Ends all jobs and processes, and returns the command that sets the queue up. */
  async #stop(): Promise<string[]> {
    const { world } = this
    const { ackWaitMs, maxDeliver, backoff, keepMs, keepDeadMs = 'NONE' } = world.policy
    await world.drain()
    await Promise.all(world.living.map(process => process.close()))
    const retries = ['ACKWAIT', ackWaitMs, 'MAXDELIVER', maxDeliver, 'BACKOFF', backoff.minMs, backoff.maxMs]
    return ['XCFGSET', QUEUE, 'QUEUE', 'KEEP', keepMs, 'KEEPDEAD', keepDeadMs, ...retries].map(String)
  }

  /** Destroys the queue's group and sets it up again, which changes no job. */
  async restoreGroup(): Promise<void> {
    this.#send('restored group', [['XGROUP', 'DESTROY', QUEUE, 'workers'], await this.#stop()])
  }

  /** Makes the stream anew. The entry ID of each dead job then goes to a new job. */
  async recreate(): Promise<void> {
    const { world } = this
    const setUp = await this.#stop()
    this.#unread = undefined
    world.stored.forgetEntries()
    this.#send('recreation', [['DEL', QUEUE], setUp], { kind: 'recreate' })
    const ids: string[] = world.stored
      .ask('XRANGE', `${QUEUE}:dead`, '-', '+')
      .map(([, words]) => fieldsOf(words)['dead.id'])
    for (const id of ids.sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))) {
      const data = world.dataFor({})
      this.#send('reused entry ID', [['XADD', QUEUE, id, 'job', `heir-${data}`, 'data', String(data)]], {
        kind: 'add',
        data,
      })
    }
  }

  #group(name: string): Record<string, any> {
    return this.world.stored
      .ask('XINFO', 'GROUPS', QUEUE)
      .map(fieldsOf)
      .find(group => group.name === name)
  }

  #entriesAfter(lastId: string): Map<string, number> {
    const entries = this.world.stored.ask('XRANGE', QUEUE, `(${lastId}`, '+')
    return new Map(entries.map(([id, words]) => [id, Number(fieldsOf(words).data)]))
  }

  /** The commands make one step, which only `request` and the time may explain. */
  #send(event: string, commands: string[][], request?: Request): void {
    this.world.note(event)
    for (const command of commands) this.world.stored.ask(...command)
    this.world.step(undefined, request)
  }
}
