// Measures millrace-client/queue end to end, with a producer and a consumer in processes of their own.

import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { percentiles } from '../harness/figures.js'
import type { Figures } from '../harness/figures.js'
import { inPasses } from '../harness/passes.js'
import type { Peer } from '../harness/peer.js'
import { cpuSecondsOf } from '../harness/processes.js'
import type { Consumed, QueueMode, QueueRun } from './queue-process.js'

const PROCESS = fileURLToPath(new URL('queue-process.ts', import.meta.url))
/** What comes before in the same processes, so that no first command is measured. */
const WARM_UP = 20_000

function start(role: string, port: number, mode: QueueMode): ChildProcess {
  const args = ['--import', 'tsx', PROCESS, role, String(port), mode]
  return spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
}

/** Sends a word to all and resolves with the answers. */
async function ask(children: readonly ChildProcess[], word: QueueRun | 'go' | 'end'): Promise<unknown[]> {
  const answers = children.map(child => once(child, 'message'))
  for (const child of children) child.send(word)
  return (await Promise.all(answers)).map(([answer]) => answer as unknown)
}

async function run(peer: Peer, children: readonly ChildProcess[], storage: string, count: number): Promise<Figures> {
  await ask(children, { storage, count })
  const clientsCpu = (): number => children.reduce((sum, child) => sum + cpuSecondsOf(child.pid!), 0)
  const serverBefore = peer.cpuSeconds()
  const clientsBefore = clientsCpu()
  const began = performance.now()
  const [{ latenciesMs }] = (await ask(children, 'go')) as [Consumed, string]
  const seconds = (performance.now() - began) / 1000
  const cpuUs = ((peer.cpuSeconds() - serverBefore) * 1e6) / count
  const clientsUs = ((clientsCpu() - clientsBefore) * 1e6) / count
  await ask(children, 'end')
  const { p50Ms, p99Ms } = percentiles(latenciesMs)
  return { operations: count, perS: count / seconds, p50Ms, p99Ms, cpuUs, clientsUs }
}

/** The rate and the CPU time are steady figures. */
export async function measureQueueLibrary(
  peer: Peer,
  mode: QueueMode,
  count: number,
  warmUpShare: number,
  scale: number,
): Promise<Figures> {
  const children = ['consumer', 'producer'].map(role => start(role, peer.port, mode))
  const exits = children.map(child => once(child, 'exit'))
  const measure = async (): Promise<Figures> => {
    await Promise.all(children.map(child => once(child, 'message')))
    await run(peer, children, 'warm', Math.ceil(WARM_UP * warmUpShare))
    let pass = 0
    const figures = await inPasses(scale, () => run(peer, children, `measured${++pass}`, count))
    return { ...figures, perS: figures.steadyPerS, cpuUs: figures.steadyCpuUs }
  }
  try {
    return await Promise.race([measure(), Promise.race(exits).then(() => Promise.reject(new Error('a client exited')))])
  } finally {
    for (const child of children) child.kill('SIGKILL')
    await Promise.all(exits)
  }
}
