#include "net/socket_send.h"

#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

namespace millrace {
namespace {

#ifdef MSG_NOSIGNAL
constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;
#else
constexpr int kFlags = MSG_DONTWAIT;  // Node ignores SIGPIPE
#endif

}  // namespace

int64_t SendPieces(int fd, iovec* pieces, size_t count) {
  if (count == 1) {
    for (;;) {
      // Not send(): in a process with threads the C library makes that cancellable, by two locked instructions.
      const ssize_t sent = syscall(SYS_sendto, fd, pieces->iov_base, pieces->iov_len, kFlags, nullptr, 0);
      if (sent >= 0) return sent;
      if (errno != EINTR) return -errno;
    }
  }
  msghdr message = {};
  message.msg_iov = pieces;
  message.msg_iovlen = count;
  for (;;) {
    const ssize_t sent = sendmsg(fd, &message, kFlags);
    if (sent >= 0) return sent;
    if (errno != EINTR) return -errno;
  }
}

}  // namespace millrace
