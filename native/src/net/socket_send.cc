#include "net/socket_send.h"

#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

namespace millrace {
namespace {

constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;

}  // namespace

int64_t SendBuffers(int fd, iovec* buffers, size_t count) {
  if (count == 1) {
    for (;;) {
      // Not send(): in a process with threads the C library makes it cancellable, which costs two atomic operations.
      const ssize_t sent = syscall(SYS_sendto, fd, buffers->iov_base, buffers->iov_len, kFlags, nullptr, 0);
      if (sent >= 0) return sent;
      if (errno != EINTR) return -errno;
    }
  }
  msghdr message = {};
  message.msg_iov = buffers;
  message.msg_iovlen = count;
  for (;;) {
    const ssize_t sent = sendmsg(fd, &message, kFlags);
    if (sent >= 0) return sent;
    if (errno != EINTR) return -errno;
  }
}

}  // namespace millrace
