// The subcommands of the command line (`millrace check DIR`): one row each, loaded only when asked for, so that a
// server starts without them. A tool lives in admin/ or in its layer and exports a ToolRun.

import type { ToolRun } from '../base/tool.js'

export interface Tool {
  /** For '--help', after the name: the arguments it takes. */
  readonly takes: string
  /** One line: what it does. */
  readonly summary: string
  readonly load: () => Promise<ToolRun>
}

const ROWS: Record<string, Tool> = {
  demo: {
    takes: '[--http-port <n>] [--port <n>]',
    summary: 'Runs a temporary server with the web console and sample workers.',
    load: async () => (await import('./demo/demo.js')).demoTool,
  },
  read: {
    takes: '<url> (<key>... | --prefix <text>) [--since <time>] [--until <time>] [filters] [--count <n>] [--follow]',
    summary: 'Prints the entries of streams as JSON lines, merged by ID.',
    load: async () => (await import('./events/read.js')).readTool,
  },
  write: {
    takes: '<url> <key> [file] [--keep-ids]',
    summary: 'Adds an entry to a stream for each line of JSON in a file or in standard input.',
    load: async () => (await import('./events/write.js')).writeTool,
  },
  erase: {
    takes: '<url> (<key>... | --prefix <text>) <filters> [--yes] [--vacuum]',
    summary: 'Lists or deletes the entries that match, with their dead letters and other copies.',
    load: async () => (await import('./events/erase.js')).eraseTool,
  },
  check: {
    takes: '<folder> [--json] [--repair <new folder>]',
    summary: 'Verifies every page, count and journal record of a data folder, beside a running server too.',
    load: async () => (await import('./admin/check.js')).checkTool,
  },
  backup: {
    takes: '<folder> <target> [--check] [--json]',
    summary: 'Copies a data folder consistently, beside a running server too.',
    load: async () => (await import('./admin/backup.js')).backupTool,
  },
  restore: {
    takes: '<backup or archive> <folder> [--until <time>] [--no-check]',
    summary: 'Makes a data folder out of a backup, or out of an archive as it was at a given time.',
    load: async () => (await import('./admin/backup.js')).restoreTool,
  },
  history: {
    takes: '<archive> [--key <name>] [--db <n>] [--since <time>] [--until <time>] [--json]',
    summary: 'Lists the commands that deleted or overwrote a key, or the times that an archive can restore.',
    load: async () => (await import('./admin/archive-history.js')).historyTool,
  },
  'restore-stream': {
    takes: '<archive> <key> --until <time> [--as <name>] [--url <url>]',
    summary: 'Brings one stream with its groups from an archive into a running server.',
    load: async () => (await import('./admin/stream-restore.js')).restoreStreamTool,
  },
  compact: {
    takes: '<folder> [--json]',
    summary: 'Returns the free space inside the store of a stopped server to the file system.',
    load: async () => (await import('./admin/compact.js')).compactTool,
  },
  vacuum: {
    takes: '[url] [--cluster]',
    summary: 'Erases removed keys and values from the files of a running server, or of every node of a cluster.',
    load: async () => (await import('./admin/vacuum.js')).vacuumTool,
  },
  stats: {
    takes: '<folder> [--top <n>] [--json]',
    summary: 'What a data folder holds and takes: keys, largest streams, tables, free space, journal.',
    load: async () => (await import('./admin/stats.js')).statsTool,
  },
  import: {
    takes: '<source> --dir <folder> [--skip-modules] [--allow-truncated]',
    summary: 'Makes a data folder from an RDB file, an AOF or an appendonlydir of Redis or Valkey.',
    load: async () => (await import('./admin/import.js')).importTool,
  },
  export: {
    takes: '<folder> <file> [--target <version>] [--checkpoint]',
    summary: 'Writes a data folder as an RDB file, beside a running server too.',
    load: async () => (await import('./admin/export.js')).exportTool,
  },
  verify: {
    takes: '<url> <url> [--cluster] [--strict] [--json]',
    summary: 'Compares the data of two servers, consumer groups and pending entries included.',
    load: async () => (await import('./admin/verify.js')).verifyTool,
  },
  'dump-stream': {
    takes: '<folder> <key> <file> [--db <n>] [--checkpoint]',
    summary: 'Writes one stream with its groups and pending entries to a file.',
    load: async () => (await import('./admin/stream-dump.js')).dumpStreamTool,
  },
  'load-stream': {
    takes: '<file> [--url <url>] [--key <name>] [--db <n>] [--replace]',
    summary: 'Brings a dumped stream into a running server, Millrace or Redis 7.',
    load: async () => (await import('./admin/stream-load.js')).loadStreamTool,
  },
  cluster: {
    takes: 'create|status|add|remove|rebalance|failover|recover|import|host|dev [--etcd <url>] [host:port...]',
    summary: 'Forms, inspects and changes a cluster, or runs one on the cores of this machine.',
    load: async () => (await import('./cluster/cluster-tool.js')).clusterTool,
  },
  worker: {
    takes: '[stream...] [--url <url>] [--interval <s>] [--count <n>] [--json]',
    summary: 'A live table of consumer groups: consumers, lag, pending entries, oldest age, rates.',
    load: async () => (await import('./admin/worker.js')).runWorkerCommand,
  },
  mailbox: {
    takes: 'convert|fence|show --shard <n> [--url <url>] [--to packed-v1|packed-v2] [--dry-run]',
    summary: 'Looks at the watermarks of a mailbox shard, fences its owner, converts its layout offline.',
    load: async () => (await import('./admin/mailbox.js')).runMailboxTool,
  },
}

/** By name. A word of this table as the first argument is the tool, never a configuration file of that name. */
export const TOOLS: ReadonlyMap<string, Tool> = new Map(Object.entries(ROWS))

/** The part of '--help' that lists the tools. */
export function toolsUsage(): string {
  const lines = [...TOOLS].flatMap(([name, tool]) => [`  millrace ${name} ${tool.takes}`, `      ${tool.summary}`])
  return `\nTools:\n\n${lines.join('\n')}\n`
}
