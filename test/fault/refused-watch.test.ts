// The kernel refuses epoll_ctl, as it does at fs.epoll.max_user_watches. Only that connection is closed.

import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'node:tls'
import t from 'tap'
import type { Test } from 'tap'
import '../support/slow-setup.js'
import { makeCertificates, NEEDS_OPENSSL } from '../unit/net/tls/fixture.js'
import { preload } from '../support/preload.js'
import { reservePort } from '../support/ports.js'
import { RespClient } from '../support/resp-client.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

t.setTimeout(120_000)
const [ADD, DEL, MOD] = [1, 2, 3]

/** The file TRIGGER-<operation>-<n> makes the n-th such call fail. As in the kernel, EEXIST comes first. */
const shim = preload(
  t,
  `#include <sys/epoll.h>
  #include <sys/stat.h>
  static int is_due(int operation) {
    char path[4096], next[4096];
    for (int n = 1; n <= 3; n++) {
      sprintf(path, "%s-%d-%d", getenv("TRIGGER"), operation, n);
      sprintf(next, "%s-%d-%d", getenv("TRIGGER"), operation, n - 1);
      if (n == 1 ? unlink(path) == 0 : rename(path, next) == 0) return n == 1;
    }
    return 0;
  }
  int epoll_ctl(int set, int operation, int fd, struct epoll_event* event) {
    struct stat file;
    if (fstat(fd, &file) != 0 || !S_ISSOCK(file.st_mode)) return REAL(epoll_ctl)(set, operation, fd, event);
    if (operation != EPOLL_CTL_ADD) {
      return is_due(operation) ? (errno = ENOMEM, -1) : REAL(epoll_ctl)(set, operation, fd, event);
    }
    if (REAL(epoll_ctl)(set, operation, fd, event) != 0) return -1;
    if (!is_due(operation)) return 0;
    REAL(epoll_ctl)(set, EPOLL_CTL_DEL, fd, event);
    return errno = ENOSPC, -1;
  }`,
)

async function serve(t: Test, args: readonly string[] = []) {
  const trigger = join(tempDir(t), 'trigger')
  const server = await startServer({
    args,
    port: await reservePort(),
    through: [...shim, `TRIGGER=${trigger}`, 'UV_USE_IO_URING=0'],
  })
  t.teardown(() => server.stop())
  const open = async (): Promise<RespClient> => {
    const client = await RespClient.connect(server.port)
    t.teardown(() => client.close())
    return client
  }
  const bystander = await open()
  await bystander.text('PING')
  const refuse = (operation: number, nth = 1): void => writeFileSync(`${trigger}-${operation}-${nth}`, '')
  const isPending = (operation: number): boolean => existsSync(`${trigger}-${operation}-1`)
  return { server, open, bystander, refuse, isPending }
}

t.test('adding, changing or removing a watch', async t => {
  const { open, bystander, refuse, isPending } = await serve(t)
  refuse(ADD)
  await t.rejects((await open()).text('PING'))
  t.match(await bystander.text('INFO', 'stats'), /rejected_connections:1\r/)

  const writer = await open()
  await writer.text('PING')
  refuse(MOD)
  await t.rejects(writer.text('SET', 'large', 'x'.repeat(8 << 20)), 'while a request arrives')

  await bystander.text('SETRANGE', 'large', 32 << 20, 'x')
  const reader = await open()
  await reader.text('PING')
  refuse(MOD)
  await t.rejects(reader.text('GET', 'large'), 'while a reply leaves')

  const leaver = await open()
  await leaver.text('PING')
  refuse(DEL)
  leaver.close()
  while (isPending(DEL) || !/connected_clients:1\r/.test(await bystander.text('INFO', 'clients'))) await sleep(5)
  for (let i = 0; i < 5; i++) t.equal(await (await open()).text('PING'), '+PONG\r\n', 'their slots are usable')
})

t.test('each of the three watches of a TLS connection', NEEDS_OPENSSL, async t => {
  const [dir, port] = [tempDir(t), await reservePort()]
  makeCertificates(dir)
  const files = ['--tls-cert-file', join(dir, 'server.crt'), '--tls-key-file', join(dir, 'server.key')]
  const { server, bystander, refuse } = await serve(t, [...files, '--tls-port', `${port}`, '--tls-auth-clients', 'no'])
  const open = (): RespClient => {
    const client = new RespClient(connect({ host: '127.0.0.1', port, ca: readFileSync(join(dir, 'ca.crt')) }))
    t.teardown(() => client.close())
    return client
  }
  const secure = open()
  await secure.text('PING')
  const sockets = (): number => readdirSync(`/proc/${server.pid}/fd`).filter(isSocket).length
  const isSocket = (fd: string): boolean =>
    statSync(`/proc/${server.pid}/fd/${fd}`, { throwIfNoEntry: false })?.isSocket() === true
  const before = sockets()
  for (const nth of [1, 2, 3]) {
    refuse(ADD, nth)
    await t.rejects(open().text('PING'), `watch ${nth}`)
    while (sockets() > before) await sleep(5)
  }
  for (const client of [bystander, secure, open()]) t.equal(await client.text('PING'), '+PONG\r\n')
})
