// Sends bytes to a socket at once, past Node's streams.

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>

#include "binding.h"

namespace millrace {
namespace {

constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;
constexpr uint32_t kBuffersMax = 64;

// The layout of SEND in src/native/socket-send.ts.
struct Send {
  int32_t fd_then_result;
  uint32_t from, to;
};
static_assert(sizeof(Send) == 3 * sizeof(uint32_t));

// Sends as much as the kernel takes without waiting: the number of bytes, or -errno.
int64_t SendRange(int fd, Slice bytes) {
  // Not send(): in a process with threads the C library makes it cancellable, which costs two atomic operations.
  return OrErrno(TEMP_FAILURE_RETRY(syscall(SYS_sendto, fd, bytes.data(), bytes.size(), kFlags, nullptr, 0)));
}

// The same for an array of Buffers, in order.
int64_t SendBuffers(napi_env env, int fd, napi_value array) {
  uint32_t count = 0;
  if (napi_get_array_length(env, array, &count) != napi_ok) return -EINVAL;
  iovec buffers[kBuffersMax];
  msghdr message = {};
  message.msg_iov = buffers;
  message.msg_iovlen = std::min(count, kBuffersMax);
  for (uint32_t i = 0; i < message.msg_iovlen; i++) {
    napi_value buffer = nullptr;
    if (napi_get_element(env, array, i, &buffer) != napi_ok ||
        napi_get_buffer_info(env, buffer, &buffers[i].iov_base, &buffers[i].iov_len) != napi_ok) {
      return -EINVAL;
    }
  }
  return OrErrno(TEMP_FAILURE_RETRY(sendmsg(fd, &message, kFlags)));
}

int SendEach(Bytes bytes, std::span<Send> sends, size_t count) {
  if (count > sends.size()) return -EINVAL;
  for (auto& [fd_then_result, from, to] : sends.first(count)) {
    if (to < from || to > bytes.size()) return -EINVAL;
    fd_then_result = static_cast<int32_t>(SendRange(fd_then_result, {bytes.subspan(from, to - from)}));
  }
  return 0;
}

int64_t ShutDown(int fd) { return OrErrno(shutdown(fd, SHUT_WR)); }

int UnsentInKernel(int fd) {
  int bytes = 0;
  return ioctl(fd, SIOCOUTQ, &bytes) == 0 ? bytes : -errno;
}

const Exports kExports = {{"sendRange", Bind<SendRange>}, {"sendBuffers", Bind<SendBuffers>},
                          {"sendEach", Bind<SendEach>}, {"shutDown", Bind<ShutDown>},
                          {"unsentInKernel", Bind<UnsentInKernel>}};

}  // namespace
}  // namespace millrace
