// Checks for the system packages that building or testing needs. Root gets missing ones from apt-get.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { aptInstall } from './apt.mjs'
import { InstallError } from './steps.mjs'

const runs = command => spawnSync(`${command} --version`, { shell: true }).status === 0

export function luaJitHeaders() {
  return ['/usr/include/luajit-2.1', '/usr/local/include/luajit-2.1'].find(path => existsSync(join(path, 'lua.h')))
}

/** The compiler prints a bare name for a file that it does not find. */
function linkerFinds(name) {
  const { stdout } = spawnSync(`${process.env.CXX ?? 'g++'} -print-file-name=${name}`, {
    shell: true,
    encoding: 'utf8',
  })
  return stdout.startsWith('/')
}

/** Debian package names, each with a check for its presence. */
export const TOOLCHAIN = {
  'g++': () => runs(process.env.CXX ?? 'g++'),
  make: () => runs('make'),
  python3: () => runs('python3'),
  'libluajit-5.1-dev': () => luaJitHeaders() !== undefined,
  'libzstd-dev': () => linkerFinds('libzstd.a'),
}
export const ARM64_TOOLCHAIN = {
  'g++-aarch64-linux-gnu': () => runs('aarch64-linux-gnu-g++'),
  'dpkg-dev': () => runs('dpkg-source'),
}
export const ARM64_EMULATOR = { 'qemu-user': () => runs('qemu-aarch64') }
export const TEST_TOOLS = { 'redis-server': () => runs('redis-server') }
/** Without one of these, the tests that need it are skipped. */
export const OPTIONAL_TEST_TOOLS = {
  'btrfs-progs': () => runs('mkfs.btrfs'),
  chromium: () => runs('chromium'),
  'etcd-client': () => spawnSync('etcdctl', ['help']).status === 0,
  'etcd-server': () => runs('etcd'),
  prometheus: () => runs('promtool'),
  'python3-redis': () =>
    ['python3', '/usr/bin/python3'].some(name => spawnSync(name, ['-c', 'import redis']).status === 0),
  'util-linux-extra': () => runs('fincore'),
}
export const CONFORMANCE_TOOLS = {
  'dpkg-dev': () => runs('dpkg-source'),
  tcl: () => spawnSync('tclsh', { input: 'exit\n' }).status === 0,
}

export const DEPLOYMENT_TOOLS = { logrotate: () => runs('logrotate') }

export const IMAGE_TOOLS = {
  e2fsprogs: () => spawnSync('mkfs.ext4', ['-V']).status === 0,
  xfsprogs: () => spawnSync('mkfs.xfs', ['-V']).status === 0,
  'btrfs-progs': () => runs('mkfs.btrfs'),
}

/** @param purpose as in 'to run the tests' */
export async function requirePackages(packages, purpose) {
  const missing = () => Object.keys(packages).filter(name => !packages[name]())
  let names = missing()
  if (names.length > 0 && process.getuid?.() === 0 && runs('apt-get')) {
    await aptInstall(names, purpose)
    names = missing()
  }
  if (names.length === 0) return
  throw new InstallError(`install ${names.join(', ')} ${purpose} (on Debian: sudo apt-get install ${names.join(' ')})`)
}
