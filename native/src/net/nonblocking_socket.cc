#include "net/nonblocking_socket.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace millrace {

int64_t TryReceive(int fd, uint8_t* bytes, size_t length) {
  for (;;) {
    const ssize_t received = recv(fd, bytes, length, MSG_DONTWAIT);
    if (received >= 0) return received;
    if (errno != EINTR) return -errno;
  }
}

int64_t TryAccept(int fd) {
  for (;;) {
    const int accepted = accept4(fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (accepted >= 0) return accepted;
    if (errno != EINTR) return -errno;
  }
}

void TuneSocket(int fd, int keep_alive_s) {
  constexpr int kProbes = 3;
  // Linux refuses more, and would then wait its own two hours.
  constexpr int kIdleSecondsMax = 32767;
  const auto set = [fd](int level, int name, int value) { setsockopt(fd, level, name, &value, sizeof(value)); };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  if (keep_alive_s <= 0) return;
  const int idle_s = std::min(keep_alive_s, kIdleSecondsMax);
  // As in Redis, a peer that has gone is given up after twice that time.
  set(IPPROTO_TCP, TCP_KEEPIDLE, idle_s);
  set(IPPROTO_TCP, TCP_KEEPINTVL, std::max(idle_s / kProbes, 1));
  set(IPPROTO_TCP, TCP_KEEPCNT, kProbes);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
}

std::string SocketAddress(int fd, bool of_peer) {
  union {
    sockaddr any;
    sockaddr_in v4;
    sockaddr_in6 v6;
  } address = {};
  socklen_t length = sizeof(address);
  char ip[INET6_ADDRSTRLEN] = {};
  if ((of_peer ? getpeername : getsockname)(fd, &address.any, &length) != 0) {
    // After a reset, only SO_PEERNAME still returns the peer's address. The option needs the exact address length.
    if (!of_peer || getsockname(fd, &address.any, &length) != 0) return "?:0";
    if (getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &address.any, &length) != 0) return "?:0";
  }
  if (address.any.sa_family == AF_INET) {
    inet_ntop(AF_INET, &address.v4.sin_addr, ip, sizeof(ip));
    return std::string(ip) + ":" + std::to_string(ntohs(address.v4.sin_port));
  }
  if (address.any.sa_family != AF_INET6) return "?:0";
  inet_ntop(AF_INET6, &address.v6.sin6_addr, ip, sizeof(ip));
  return "[" + std::string(ip) + "]:" + std::to_string(ntohs(address.v6.sin6_port));
}

int SocketPair(int fds[2]) {
  return socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) == 0 ? 0 : -errno;
}

int SendDatagram(const uint8_t* address, size_t address_length, const uint8_t* message, size_t length) {
  sockaddr_un target = {};
  if (address_length == 0 || address_length > sizeof(target.sun_path)) return -EINVAL;
  target.sun_family = AF_UNIX;
  std::memcpy(target.sun_path, address, address_length);
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  // The receiver's queue may be full for a moment.
  const timeval timeout = {5, 0};
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_length);
  int result = 0;
  do {
    result = sendto(fd, message, length, MSG_NOSIGNAL, reinterpret_cast<sockaddr*>(&target), size) < 0 ? -errno : 0;
  } while (result == -EINTR);
  close(fd);
  return result;
}

}  // namespace millrace
