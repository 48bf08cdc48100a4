// Serves the console's built files. Each has its own route, so no path from a request reaches the file system.

import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { extname } from 'node:path'
import type { FastifyInstance } from 'fastify'

const DIRECTORY = new URL(
  import.meta.url.includes('/static-files.ts') ? '../../../dist/console/' : '../../console/',
  import.meta.url,
)
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain',
}

export function serveConsole(app: FastifyInstance): void {
  for (const file of existsSync(DIRECTORY) ? readdirSync(DIRECTORY) : []) {
    const type = TYPES[extname(file)]
    if (type === undefined) continue
    const body = readFileSync(new URL(file, DIRECTORY))
    const etag = `"${createHash('sha256').update(body).digest('base64url')}"`
    app.get(file === 'index.html' ? '/' : `/${file}`, (request, reply) => {
      reply.headers({ etag, 'cache-control': 'no-cache', 'content-type': `${type}; charset=utf-8` })
      return request.headers['if-none-match'] === etag ? reply.code(304).send() : reply.send(body)
    })
  }
}
