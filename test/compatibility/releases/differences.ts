// Every known difference between this build and a release's use of the package, with its reason. The check fails on a
// difference that is not listed here, and on a name that no longer differs.

import { RELEASES } from './history.js'
import type { Difference } from './verdict.js'

const types = (entry: string, ...probes: string[]): string[] => probes.map(probe => `types > ${entry} > ${probe}`)
const VERSIONS = RELEASES.map(({ version }) => version)

const DELIBERATE: readonly Difference[] = [
  {
    releases: ['1.1.0'],
    names: types('millrace', 'ConfigValues > type implemented'),
    reason: 'Each new directive adds a member. Programs pass EmbeddedOptions, whose members are optional.',
  },
  {
    releases: ['1.1.0'],
    names: types('millrace/delivery', 'WorkerEvents > type implemented', 'PrefixWorkerEvents > type implemented'),
    reason: "Each new event, such as 'dead', adds a member. The type only maps the names of events to their values.",
  },
  {
    releases: ['1.3.0', '1.4.0'],
    names: types(
      'millrace/delivery',
      'JobQueueEvents > type implemented',
      'JobQueueEvents<Sample, Sample> > type implemented',
    ),
    reason: "The event 'abandoned' adds a member. The type only maps the names of events to their values.",
  },
  {
    releases: ['1.1.0'],
    names: types('millrace/mailbox', 'MailboxKeys > type implemented'),
    reason: 'The class has the further method dispatchPeriods, which its instances and subclasses inherit.',
  },
  {
    releases: ['1.1.0'],
    names: [
      ...['CorruptWatermark', 'UnknownFormat', 'DaySpan'].flatMap(error =>
        types('millrace/mailbox', `${error} > type read`, `${error} > type implemented`, `${error}.next > read`),
      ),
      ...types('millrace/mailbox', 'LogLost > type read', 'LogLost.next > read'),
    ],
    reason: "An error's `next` is advice for people, and its wording is its type. Programs compare the error's `code`.",
  },
  {
    releases: ['1.1.0'],
    names: types(
      'millrace/queue',
      'MemoryBackend > type read',
      'MemoryBackend.store > read',
      'MemoryBackend.store > called',
      'MemoryBackend.store > ReturnType',
    ),
    reason:
      "The result has QueueBackend's type, which lacks the echo of the argument `sequence`. The value still has it. " +
      'Declaring it would break an override that was written for 1.2.0.',
  },
  {
    releases: ['1.1.0'],
    names: ['test/sdk/mailbox/millrace-store.test.ts > a pull is one command, and a batch of records one append'],
    reason: 'The case counts commands. The library sends one MBMATERIALIZE instead of a script that calls MBAPPEND.',
  },
]

const OMITTED: readonly Difference[] = [
  {
    releases: ['1.1.0', '1.2.0'],
    names: ['test/sdk/queue/chaos.test.ts', 'test/sdk/worker/chaos.test.ts'],
    reason: "These costly tests check recovery from kills, which the checkout's own copies of them cover.",
    omit: true,
  },
  {
    releases: ['1.1.0', '1.2.0'],
    names: [
      'test/sdk/mailbox/watermark-blob.test.ts',
      'test/docs/examples.test.ts > the command definition on the architecture page is the real one',
    ],
    reason: "These cases would check only the release's own source.",
    omit: true,
  },
  {
    releases: ['1.1.0', '1.2.0'],
    names: ['test/sdk/mailbox/convert-watermarks.test.ts > as a program'],
    reason: 'The case reads the data of the case before it, which needs a private name.',
    omit: true,
  },
  {
    releases: VERSIONS.slice(VERSIONS.indexOf('1.3.0')),
    names: [
      'test/client/queue/chaos.test.ts',
      'test/client/worker/chaos.test.ts',
      'test/client/mailbox/watermark-blob.test.ts',
      'test/project/docs/examples.test.ts > the command definition on the architecture page is the real one',
      'test/client/mailbox/convert-watermarks.test.ts > as a program',
    ],
    reason: 'These are the omissions above, under the paths that later releases have.',
    omit: true,
  },
  ...Object.entries({ sdk: ['1.1.0', '1.2.0'], client: ['1.3.0', '1.4.0'] }).map(([folder, releases]) => ({
    releases,
    names: [`test/${folder}/mailbox/mailbox-document.test.ts > the page names every export`],
    reason: "The release's manual cannot name the exports that came later.",
    omit: true as const,
  })),
  {
    releases: ['1.4.0'],
    names: ['test/client/delivery/quit.test.ts > every earlier job is added once and in order on a cluster'],
    reason: "The case starts a cluster from the release's own source. The checkout's copy of it covers the new build.",
    omit: true,
  },
  ...Object.entries({ sdk: ['1.2.0'], client: ['1.3.0', '1.4.0'] }).map(([folder, releases]) => ({
    releases,
    names: [`test/${folder}/queue/deployments.test.ts > a message takes two script calls, and nobody is notified`],
    reason: 'The case waits until it has counted an EVALSHA. The library sends MQSTORE and MQFETCH instead.',
    omit: true as const,
  })),
]

export const DIFFERENCES = [...DELIBERATE, ...OMITTED]
