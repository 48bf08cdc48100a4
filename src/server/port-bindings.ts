// Moves the plaintext and TLS ports after CONFIG SET: both or neither, and only those whose settings changed.

import { isDeepStrictEqual } from 'node:util'
import type { ConfigValues } from '../config/config.js'
import { plainPort } from '../config/plain-port.js'
import type { Listener, PortKind, TcpPlace } from '../net/listener.js'
import { tcpPlace, tlsPlace } from './endpoints.js'

export class PortBindings {
  readonly #values: ConfigValues
  readonly #listener: Listener
  #port: number
  /** What `port` meant when it was set: switching TLS off must not open a plaintext port, nor the reverse close one. */
  #plainPort: number | undefined
  #places: Record<PortKind, TcpPlace>
  #queue: Promise<unknown> = Promise.resolve()

  constructor(values: ConfigValues, listener: Listener) {
    this.#values = values
    this.#listener = listener
    this.#port = values.port
    this.#plainPort = plainPort(values)
    this.#places = { plain: tcpPlace(values, this.#plainPort), tls: tlsPlace(values) }
  }

  /** Rejects with UsageError; then the server listens where it did before. */
  update(): Promise<void> {
    const done = this.#queue.then(() => this.#move({ ...this.#values }))
    this.#queue = done.catch(() => undefined)
    return done
  }

  async #move(values: ConfigValues): Promise<void> {
    const listener = this.#listener
    const plain = values.port === this.#port ? this.#plainPort : plainPort(values)
    const places = { plain: tcpPlace(values, plain), tls: tlsPlace(values) }
    // One may take over the port that the other gives up.
    const order: PortKind[] = plain === listener.portOf('tls') ? ['tls', 'plain'] : ['plain', 'tls']
    const [first, second] = order.filter(kind => !isDeepStrictEqual(places[kind], this.#places[kind]))
    if (first !== undefined) {
      const before = { ...this.#places[first], port: listener.portOf(first) || undefined }
      await listener.rebind(places[first], first)
      try {
        if (second !== undefined) await listener.rebind(places[second], second)
      } catch (error) {
        await listener.rebind(before, first)
        throw error
      }
    }
    this.#port = values.port
    this.#plainPort = plain
    this.#places = places
  }
}
