// A blocking request to another server: connect, send, and read the expected number of reply lines. MIGRATE is atomic
// because nothing else runs meanwhile.

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>

#include "binding.h"

namespace millrace {
namespace {

constexpr size_t kReadBytes = 64 * 1024;

enum Stage : char { kConnecting = 1, kWriting = 2, kReading = 3, kDone = 4 };

int64_t NowMs() { return static_cast<int64_t>(uv_hrtime() / 1000000); }

// Waits until the socket is ready for `events`, or has failed, which the next call reports. False on a timeout.
bool Ready(int fd, short events, int timeout_ms) {
  const int64_t until = NowMs() + timeout_ms;
  for (;;) {
    const int64_t left = until - NowMs();
    pollfd one = {fd, events, 0};
    const int ready = poll(&one, 1, static_cast<int>(left > 0 ? left : 0));
    if (ready > 0) return true;
    if (ready == 0 || errno != EINTR) return false;
  }
}

// A socket that connects, or -1.
int Connecting(const addrinfo& address) {
  const int fd = socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  if (connect(fd, address.ai_addr, address.ai_addrlen) == 0 || errno == EINPROGRESS) return fd;
  close(fd);
  return -1;
}

int Dial(const std::string& host, int port, int timeout_ms) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return -1;
  int fd = -1;
  for (const addrinfo* one = found; one != nullptr && fd < 0; one = one->ai_next) fd = Connecting(*one);
  freeaddrinfo(found);
  if (fd < 0 || Ready(fd, POLLOUT, timeout_ms)) return fd;
  close(fd);
  return -1;
}

// After a send or a receive that moved no bytes: waits, and says whether to try again.
bool MayRetry(ssize_t result, int fd, short events, int timeout_ms) {
  return result < 0 && (errno == EINTR || (errno == EAGAIN && Ready(fd, events, timeout_ms)));
}

Stage SendAndRead(int fd, Bytes request, size_t lines, std::string* reply, int timeout_ms) {
  while (!request.empty()) {
    const ssize_t some = send(fd, request.data(), request.size(), MSG_NOSIGNAL);
    if (some > 0) request = request.subspan(static_cast<size_t>(some));
    else if (!MayRetry(some, fd, POLLOUT, timeout_ms)) return kWriting;
  }
  char bytes[kReadBytes];
  while (lines > 0) {
    const ssize_t some = recv(fd, bytes, sizeof(bytes), 0);
    if (some > 0) {
      reply->append(bytes, static_cast<size_t>(some));
      const auto ended = static_cast<size_t>(std::count(bytes, bytes + some, '\n'));
      lines -= std::min(ended, lines);
    } else if (!MayRetry(some, fd, POLLIN, timeout_ms)) {
      return kReading;
    }
  }
  return kDone;
}

// Sends `request` and reads until `lines` lines have come, each step within `timeout_ms`. Returns a Buffer whose first
// byte is kDone, or the step that failed or took too long. What came follows it.
napi_value Exchange(napi_env env, std::string host, int port, int timeout_ms, Bytes request, size_t lines) {
  std::string reply(1, kConnecting);
  if (const int fd = Dial(host, port, timeout_ms); fd >= 0) {
    reply[0] = SendAndRead(fd, request, lines, &reply, timeout_ms);
    close(fd);
  }
  napi_value result = nullptr;
  napi_create_buffer_copy(env, reply.size(), reply.data(), nullptr, &result);
  return result;
}

const Exports kExports = {{"exchange", Bind<Exchange, Undefined>}};

}  // namespace
}  // namespace millrace
