// A PostgreSQL server on loopback with its default settings, under which each commit is synced.

import { execFileSync } from 'node:child_process'
import { chmodSync, chownSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Peer } from './peer.js'

export const POSTGRES_USER = 'postgres'
/** PostgreSQL refuses to run as root. */
const IS_ROOT = process.getuid!() === 0
const NOBODY = 65_534

function unprivileged(program: string, args: string[]): [program: string, args: string[]] {
  if (!IS_ROOT) return [program, args]
  return ['setpriv', [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups', program, ...args]]
}

export class PostgresServer extends Peer {
  constructor(override readonly program: string) {
    super('postgres', 'always', [], program)
  }

  override async start(): Promise<number> {
    if (IS_ROOT) {
      // The run's temporary directory is private, and the server must pass through it.
      chmodSync(dirname(this.dir), statSync(dirname(this.dir)).mode | 0o001)
      chownSync(this.dir, NOBODY, NOBODY)
    }
    const initdb = join(dirname(realpathSync(this.program)), 'initdb')
    const args = ['-D', this.dir, '-U', POSTGRES_USER, '--auth=trust', '--no-locale', '--encoding=UTF8']
    execFileSync(...unprivileged(initdb, args), { cwd: this.dir, stdio: 'pipe' })
    return super.start()
  }

  /** SIGKILL would leave its shared memory behind. */
  override async remove(): Promise<void> {
    await this.end('SIGQUIT')
    return super.remove()
  }

  protected override async isReady(): Promise<boolean> {
    return this.log.includes('ready to accept connections')
  }

  protected override commandLine(): [program: string, args: string[]] {
    return unprivileged(this.program, ['-D', this.dir, '-h', this.host, '-p', String(this.port), '-k', ''])
  }
}
