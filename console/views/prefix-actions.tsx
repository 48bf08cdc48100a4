// The dialogs that pause and resume a prefix group.

import type { ReactNode } from 'react'
import type { PrefixQueue } from '../../src/http/api.js'
import { Confirm } from '../components/dialog.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { post, prefixGroupRef } from '../lib/client.js'
import { exactDuration, parseDuration } from '../lib/format.js'

export function PausePrefixDialog({ queue }: { queue: PrefixQueue }): ReactNode {
  const { db, prefix, group } = queue
  const run = async ({ duration, stream }: FormValues): Promise<string> => {
    const pauseMs = parseDuration(duration)
    if (stream === '') await post('/api/prefix-pause', { ...prefixGroupRef(queue), pauseMs })
    else if (stream.startsWith(prefix)) await post('/api/group-policy', { db, stream, group, policy: { pauseMs } })
    else throw new Error(`The key must begin with ${prefix}`)
    return `Paused ${stream === '' ? 'all streams' : 'the stream'} for ${exactDuration(pauseMs)}.`
  }
  return (
    <Confirm title="Pause the prefix group" target={queue} verb="Pause" run={run}>
      <p>Workers get no entries until the time is over or you resume. They can finish those that they hold.</p>
      <Field label="Pause for" hint="Such as 30s, 10min or 2h" name="duration" defaultValue="1 h" required />
      <Field
        label="Only the stream"
        hint="Its whole key, which need not exist. Leave it empty for all streams, on all shards."
        name="stream"
      />
    </Confirm>
  )
}

export function ResumePrefixDialog({ queue }: { queue: PrefixQueue }): ReactNode {
  const run = async (): Promise<string> => {
    await post('/api/prefix-pause', { ...prefixGroupRef(queue), pauseMs: null })
    return 'Resumed the prefix group.'
  }
  return (
    <Confirm title="Resume the prefix group" target={queue} verb="Resume" run={run}>
      <p>Deliveries start again at once, except from streams that have a pause of their own.</p>
    </Confirm>
  )
}
