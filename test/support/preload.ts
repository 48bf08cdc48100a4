// Compiles a small library that replaces functions of libc in a process under test.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { tempDir } from './temp-dir.js'
import type { Teardown } from './temp-dir.js'

/** REAL(name) calls the function that the library replaces. */
const PRELUDE = `
  #define _GNU_SOURCE
  #include <dlfcn.h>
  #include <errno.h>
  #include <fcntl.h>
  #include <stdio.h>
  #include <stdlib.h>
  #include <string.h>
  #include <unistd.h>
  #define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
`

/** The words that run a program with the C `source` preloaded, as for StartOptions.through. Variables may follow. */
export function preload(t: Teardown, source: string): string[] {
  const library = join(tempDir(t), 'preload.so')
  execFileSync('c++', ['-shared', '-fPIC', '-xc', '-o', library, '-', '-ldl'], { input: PRELUDE + source })
  return ['env', `LD_PRELOAD=${library}`]
}
