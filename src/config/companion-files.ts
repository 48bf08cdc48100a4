// The files that may lie in the data directory before it holds any data: logs, configuration, users and certificates.

import { realpathSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { makeDirectory } from '../base/durable-file.js'
import type { ConfigValues } from './config.js'
import { tlsPath } from './tls-options.js'

/** Also covers rotated logs, redirected output and backup copies, which no directive names. */
const BY_EXTENSION = /\.(log|out|conf|acl|pid|sock|crt|key|pem)($|[.~-])/

/** Returns a test for the names of entries in `dir`. */
export function companionFiles(values: ConfigValues, configFiles: Iterable<string>): (name: string) => boolean {
  const { dir, tlsCertFile, tlsKeyFile, tlsClientCertFile, tlsClientKeyFile, tlsCaCertFile, tlsCaCertDir } = values
  const tls = [tlsCertFile, tlsKeyFile, tlsClientCertFile, tlsClientKeyFile, tlsCaCertFile, tlsCaCertDir]
  const paths = [
    ...configFiles,
    ...outputFiles(values),
    resolve(dir, values.aclfile),
    values.archiveDir || dir,
    ...[...tls, values.tlsDhParamsFile].filter(path => path !== '').map(path => tlsPath(values, path)),
  ]
  return name => BY_EXTENSION.test(name) || paths.some(path => entryOf(dir, path) === name)
}

/** The log is opened before the store creates the data directory. */
export function makeOutputDirectories(values: ConfigValues): void {
  for (const path of outputFiles(values)) if (entryOf(values.dir, path) !== '..') makeDirectory(dirname(path))
}

function outputFiles({ logfile, pidfile, unixsocket }: ConfigValues): string[] {
  return [logfile, pidfile, unixsocket].filter(path => path !== '')
}

/** The entry of `dir` that is or contains `path`; '..' when it lies outside. */
function entryOf(dir: string, path: string): string {
  return relative(withoutLinks(resolve(dir)), join(withoutLinks(resolve(path, '..')), basename(path))).split(sep)[0]
}

/** The end of the path need not exist. */
function withoutLinks(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return path === dirname(path) ? path : join(withoutLinks(dirname(path)), basename(path))
  }
}
