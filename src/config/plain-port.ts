// What `port 0` means.

import type { ConfigValues } from './config.js'

/** Beside a TLS port or a Unix socket, `port 0` opens no plaintext port, as in Redis. Alone, it picks a free one. */
export function plainPort({ port, tlsPort, unixsocket }: ConfigValues): number | undefined {
  return port === 0 && (tlsPort !== 0 || unixsocket !== '') ? undefined : port
}
