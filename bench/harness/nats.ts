// A NATS server with JetStream, on loopback.

import { Peer } from './peer.js'

export class NatsServer extends Peer {
  constructor(
    override readonly program: string,
    flags: readonly string[] = [],
  ) {
    super('nats', 'no', flags, program)
  }

  protected override async isReady(): Promise<boolean> {
    return this.log.includes('Server is ready')
  }

  protected override commandLine(): [program: string, args: string[]] {
    return [this.program, ['-js', '-sd', this.dir, '-a', this.host, '-p', String(this.port), ...this.flags]]
  }
}
