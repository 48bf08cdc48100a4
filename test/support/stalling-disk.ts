// Makes the syncs of a process hang at will, as they do on a device that has stopped answering.

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { preload } from './preload.js'
import { tempDir } from './temp-dir.js'
import type { Teardown } from './temp-dir.js'

export interface StallingDisk {
  /** As StartOptions.through. */
  readonly through: readonly string[]
  /** Syncs of files whose path contains `part` hang from now on. */
  stall(part?: string): void
  resume(): void
}

const SOURCE = `
  static int is_stalled(int fd) {
    char link[64], path[4096] = "", part[256] = "";
    const int order = open(getenv("STALL_FILE"), O_RDONLY);
    if (order < 0) return 0;
    const ssize_t length = read(order, part, sizeof part - 1);
    close(order);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return length > 0 && readlink(link, path, sizeof path - 1) > 0 && strstr(path, part) != NULL;
  }
  int fsync(int fd) { while (is_stalled(fd)) usleep(20000); return REAL(fsync)(fd); }
  int fdatasync(int fd) { while (is_stalled(fd)) usleep(20000); return REAL(fdatasync)(fd); }
`

/** Returns a function that makes one disk at each call. */
export function stallingDisks(t: Teardown): () => StallingDisk {
  const [library, dir] = [preload(t, SOURCE), tempDir(t)]
  let count = 0
  return () => {
    const file = join(dir, String(count++))
    return {
      // With io_uring, libuv would not call the library.
      through: [...library, 'UV_USE_IO_URING=0', `STALL_FILE=${file}`],
      stall: (part = '/') => writeFileSync(file, part),
      resume: () => rmSync(file, { force: true }),
    }
  }
}
