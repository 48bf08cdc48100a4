// The TLS files for etcd. They are renewed in place, so each new connection reads them again.

import { readFileSync } from 'node:fs'
import type * as Tls from 'node:tls'
import { orExplain } from '../../base/failures.js'

export interface CertificateFiles {
  readonly caCertFile?: string
  readonly certFile?: string
  readonly keyFile?: string
}

export class Certificates {
  /** Why the files could not be used at the last attempt. */
  failure: string | undefined
  readonly #files: CertificateFiles
  #context: Tls.SecureContext

  /** @throws UsageError */
  constructor(files: CertificateFiles) {
    this.#files = files
    this.#context = load(files)
  }

  /** A renewal may be half done, so files that are missing or do not match leave the previous ones in use. */
  current(): Tls.SecureContext {
    try {
      this.#context = load(this.#files)
      this.failure = undefined
    } catch (error) {
      this.failure = (error as Error).message
    }
    return this.#context
  }
}

function load({ caCertFile, certFile, keyFile }: CertificateFiles): Tls.SecureContext {
  // Loaded on first use, so that a single node does not pay for it.
  const tls = process.getBuiltinModule('node:tls')
  const [ca, cert, key] = orExplain(
    () => [caCertFile, certFile, keyFile].map(path => (path ? readFileSync(path) : undefined)),
    why => `Cannot read a TLS file for etcd: ${why}`,
  )
  return orExplain(
    () => tls.createSecureContext({ ca, cert, key }),
    why => `Cannot use the client certificate and key for etcd: ${why}`,
  )
}
