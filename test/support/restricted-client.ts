// Clients of a test deployment that log in as an ACL user with limited rights.

import type { Redis } from 'ioredis'
import type { Deployment } from './deployments.js'
import { textOf } from './sources.js'

let users = 0

export async function restrictedClient(deployment: Deployment, rules: readonly string[]): Promise<Redis> {
  const username = `restricted-${++users}`
  const cluster = deployment.name.endsWith('cluster') ? ['+eval', '+cluster|slots', '+cluster|info'] : []
  await deployment.onEveryNode('ACL', 'SETUSER', username, 'on', '>secret', ...rules, ...cluster)
  return deployment.connect({ username, password: 'secret' })
}

/** The key patterns and commands of the ACL SETUSER example on a manual page. */
export function documentedRights(path: string): string[] {
  return /^ACL SETUSER[^`]*/m.exec(textOf(path))![0].match(/[~+]\S+/g)!
}
