// Starts one of the server's worker threads, from the build or from source.

import { Worker } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { workerHeapLimits } from './tuning.js'

/** @param file the thread's module ('./name.js'), relative to `baseUrl` */
export function startWorker(file: string, baseUrl: string, workerData: unknown, transferList: MessagePort[]): Worker {
  // The flags of an embedding program (--input-type, --require, --import) are not meant for this thread.
  const env = { ...process.env, NODE_OPTIONS: '' }
  const options = { workerData, transferList, resourceLimits: workerHeapLimits(), execArgv: [], env }
  if (!baseUrl.endsWith('.ts')) return new Worker(new URL(file, baseUrl), options)
  // A thread does not inherit the main thread's TypeScript loader.
  const loader = import.meta.resolve('tsx/esm/api')
  const source = new URL(file.replace(/\.js$/, '.ts'), baseUrl).href
  const code = `import('${loader}').then(loader => loader.tsImport('${source}', '${loader}'))`
  return new Worker(code, { ...options, eval: true })
}
