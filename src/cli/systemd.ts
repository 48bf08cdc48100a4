// Status messages for a systemd unit of Type=notify, as sd_notify(3) describes them.

import type { Log } from '../base/log.js'
import type { ConfigValues } from '../config/config.js'
import { systemReason } from '../config/config-file.js'
import { systemdSocket } from '../config/supervision.js'
import { sendDatagram } from '../native/unix-socket.js'

/** The returned function does nothing when the server is not supervised. */
export function systemdNotifier(values: ConfigValues, log: Log): (message: string) => void {
  const socket = systemdSocket(values)
  if (socket === undefined) {
    if (values.supervised === 'systemd') log.warning('supervised is systemd, but NOTIFY_SOCKET is not set')
    return () => undefined
  }
  return message => {
    const errno = sendDatagram(socket, `${message}\n`)
    if (errno < 0) log.warning(`Cannot notify systemd at ${socket}: ${systemReason({ errno })}`)
  }
}
