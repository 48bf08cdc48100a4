#include "storage/file_system.h"

#include <sys/mman.h>
#include <sys/vfs.h>

#include <cerrno>

namespace millrace {

long FragmentBytes(const char* path) {
  struct statfs volume;
  if (statfs(path, &volume) != 0) return -errno;
  return volume.f_frsize > 0 ? volume.f_frsize : volume.f_bsize;
}

int ProbeFileMap(int fd, size_t bytes) {
  void* const map = mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, 0);
  if (map == MAP_FAILED) return -errno;
  munmap(map, bytes);
  return 0;
}

}  // namespace millrace
