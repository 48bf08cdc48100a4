// The mailbox's batch script with its parts joined, for writers in other languages.

import { MailboxScripts } from '../../src/sdk/mailbox/mailbox-scripts.js'

export function mailboxScriptDocument(): string {
  return `-- Generated from lua/mailbox by npm run docs.\n${MailboxScripts.text('materialize_batch')}`
}
