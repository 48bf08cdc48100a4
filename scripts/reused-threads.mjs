// Takes the place of Worker in the compiled sources. A test may open fifty stores in its own process, and a new
// checkpoint thread for each would take half of its time. Here a thread whose program has ended runs it again, with new
// module state. Servers in processes of their own, and tests that run from source, start real threads.

import { EventEmitter } from 'node:events'
import { MessageChannel, Worker as Thread } from 'node:worker_threads'

export const REUSED_PROGRAM = 'src/storage/checkpoint/checkpoint-writer.js'

const idle = []

class Run extends EventEmitter {
  #thread
  #port

  constructor(program, { workerData, transferList, ...options }) {
    super()
    const thread = (this.#thread = idle.pop() ?? new Thread(program, options))
    const { port1, port2 } = new MessageChannel()
    this.#port = port1.on('message', message => this.emit('message', message))
    port1.unref()
    const failed = error => this.emit('error', error)
    const ended = code => {
      thread.off('error', failed).off('exit', ended).off('message', returned)
      this.#thread = undefined
      port1.close()
      this.emit('exit', code)
    }
    const returned = () => {
      thread.unref()
      idle.push(thread)
      ended(0)
    }
    thread.on('error', failed).on('exit', ended).on('message', returned)
    thread.ref()
    thread.postMessage({ workerData, parentPort: port2 }, [...transferList, port2])
  }

  postMessage(message) {
    this.#port.postMessage(message)
  }

  ref() {
    this.#thread?.ref()
  }

  unref() {
    this.#thread?.unref()
  }
}

export function Worker(program, options) {
  return String(program).endsWith(REUSED_PROGRAM) ? new Run(program, options) : new Thread(program, options)
}
