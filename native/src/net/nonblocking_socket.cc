// Socket calls that never wait, and need neither the event loop nor Node's streams.

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>
#include <cstring>

#include "binding.h"

namespace millrace {
namespace {

// Bytes received, 0 at the end of the stream, or -errno (-EAGAIN: no input).
int64_t TryReceive(int fd, Bytes bytes) {
  return OrErrno(TEMP_FAILURE_RETRY(recv(fd, bytes.data(), bytes.size(), MSG_DONTWAIT)));
}

// The descriptor of a listening socket, closed on exec and not blocking, or -errno.
template <typename Address>
int Listen(int family, const Address& address, int backlog) {
  const int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return -errno;
  const int on = 1;
  // A restart must not wait for the connections of the last run to time out.
  if (family != AF_UNIX) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  // Otherwise "::" would take the port of "0.0.0.0" too.
  if (family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
  const auto* any = reinterpret_cast<const sockaddr*>(&address);
  if (bind(fd, any, sizeof(address)) == 0 && listen(fd, backlog) == 0) return fd;
  const int error = errno;
  close(fd);
  return -error;
}

int ListenTcp(std::string ip, int port, int backlog) {
  if (sockaddr_in v4; uv_ip4_addr(ip.c_str(), port, &v4) == 0) return Listen(AF_INET, v4, backlog);
  if (sockaddr_in6 v6; uv_ip6_addr(ip.c_str(), port, &v6) == 0) return Listen(AF_INET6, v6, backlog);
  return -EINVAL;
}

int ListenUnix(Bytes path, int backlog) {
  sockaddr_un address = {};
  if (path.empty()) return -EINVAL;
  if (path.size() > sizeof(address.sun_path)) return -ENAMETOOLONG;
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  return Listen(AF_UNIX, address, backlog);
}

// Sets TCP_NODELAY, and keep-alive probes after `keep_alive_s` idle seconds (0 for none).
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

// '1.2.3.4:5' or '[::1]:5', of the peer's end of a TCP connection or our own; '?:0' on failure.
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

napi_value AddressText(napi_env env, int fd, bool of_peer) {
  napi_value text = nullptr;
  napi_create_string_latin1(env, SocketAddress(fd, of_peer).c_str(), NAPI_AUTO_LENGTH, &text);
  return text;
}

// Two connected Unix stream sockets, closed on exec and not blocking. Returns 0 or -errno.
int64_t SocketPair(std::span<int> fds) {
  if (fds.size() != 2) return -EINVAL;
  return OrErrno(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds.data()));
}

// A pipe that is closed on exec. It holds `bytes` if the system's limits allow that. Returns 0 or -errno.
int64_t OpenPipe(std::span<int> fds, int bytes) {
  if (fds.size() != 2) return -EINVAL;
  if (pipe2(fds.data(), O_CLOEXEC) != 0) return -errno;
  fcntl(fds[0], F_SETPIPE_SZ, bytes);
  return 0;
}

// Sends one datagram to a Unix socket, whose address is abstract if it begins with a zero byte. Returns 0 or -errno.
int SendDatagram(Bytes address, Bytes message) {
  sockaddr_un target = {};
  if (address.empty() || address.size() > sizeof(target.sun_path)) return -EINVAL;
  target.sun_family = AF_UNIX;
  std::memcpy(target.sun_path, address.data(), address.size());
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  // The receiver's queue may be full for a moment.
  const timeval timeout = {5, 0};
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address.size());
  const auto* to = reinterpret_cast<sockaddr*>(&target);
  const bool is_sent = TEMP_FAILURE_RETRY(sendto(fd, message.data(), message.size(), MSG_NOSIGNAL, to, size)) >= 0;
  const int result = is_sent ? 0 : -errno;
  close(fd);
  return result;
}

const Exports kExports = {{"tryReceive", Bind<TryReceive>}, {"listenTcp", Bind<ListenTcp>},
                          {"listenUnix", Bind<ListenUnix>},
                          {"tuneSocket", Bind<TuneSocket>}, {"socketAddress", Bind<AddressText>},
                          {"socketPair", Bind<SocketPair>}, {"sendDatagram", Bind<SendDatagram>},
                          {"openPipe", Bind<OpenPipe>}};

}  // namespace
}  // namespace millrace
