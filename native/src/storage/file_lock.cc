#include "storage/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>

namespace millrace {

int LockFile(int fd) {
  while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EINTR) return -errno;
  }
  return 0;
}

int LockReaderTable(int fd) {
  struct flock first_byte = {};
  first_byte.l_type = F_WRLCK;
  first_byte.l_len = 1;
  return fcntl(fd, F_OFD_SETLK, &first_byte) == 0 ? 0 : -errno;
}

}  // namespace millrace
