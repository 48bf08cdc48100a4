// Whether systemd supervises this process, from the `supervised` directive and the environment.

import type { ConfigValues } from './config-options.js'

/** The address for status messages; undefined when the process is not supervised. */
export function systemdSocket({ supervised }: ConfigValues): string | undefined {
  return supervised === 'systemd' || supervised === 'auto' ? process.env.NOTIFY_SOCKET || undefined : undefined
}
