// Bindings of the socket calls that bypass Node's streams.

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>

#include "binding.h"
#include "net/nonblocking_socket.h"
#include "net/peer_exchange.h"
#include "net/socket_send.h"

namespace millrace {
namespace {

constexpr uint32_t kBuffersMax = 64;

// The layout of SEND in src/native/socket-send.ts.
struct Send {
  int32_t fd_then_result;
  uint32_t from, to;
};
static_assert(sizeof(Send) == 3 * sizeof(uint32_t));

// sendBuffers(fd, buffers)
napi_value SendArray(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int fd = args.Int(0);
  const napi_value array = args.Value(1);
  uint32_t count = 0;
  if (!args.ok() || napi_get_array_length(env, array, &count) != napi_ok) return Number(env, -EINVAL);
  count = std::min(count, kBuffersMax);
  iovec buffers[kBuffersMax];
  for (uint32_t i = 0; i < count; i++) {
    napi_value buffer = nullptr;
    if (napi_get_element(env, array, i, &buffer) != napi_ok ||
        napi_get_buffer_info(env, buffer, &buffers[i].iov_base, &buffers[i].iov_len) != napi_ok) {
      return Number(env, -EINVAL);
    }
  }
  return Number(env, SendBuffers(fd, buffers, count));
}

// sendRange(fd, bytes, from, to)
napi_value SendRange(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  const int fd = args.Int(0);
  const Bytes bytes = args.Range(1);
  iovec buffer = {bytes.data, bytes.length};
  return Number(env, args.ok() ? SendBuffers(fd, &buffer, 1) : -EINVAL);
}

// sendEach(bytes, sends, count)
napi_value SendEach(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const Bytes bytes = args.Buffer(0);
  size_t count = args.Size(2);
  auto* send = reinterpret_cast<Send*>(args.Words(1, count, sizeof(Send) / sizeof(uint32_t)));
  if (!args.ok()) return Number(env, -EINVAL);
  for (; count > 0; count--, send++) {
    if (send->to < send->from || send->to > bytes.length) return Number(env, -EINVAL);
    iovec buffer = {bytes.data + send->from, send->to - send->from};
    send->fd_then_result = static_cast<int32_t>(SendBuffers(send->fd_then_result, &buffer, 1));
  }
  return Number(env, 0);
}

// shutDown(fd)
napi_value ShutDown(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  if (!args.ok()) return Number(env, -EINVAL);
  return Number(env, shutdown(fd, SHUT_WR) == 0 ? 0 : -errno);
}

// unsentInKernel(fd)
napi_value Unsent(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  int bytes = 0;
  if (!args.ok()) return Number(env, -EINVAL);
  return Number(env, ioctl(fd, SIOCOUTQ, &bytes) == 0 ? bytes : -errno);
}

// tryReceive(fd, bytes)
napi_value Receive(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int fd = args.Int(0);
  const Bytes bytes = args.Buffer(1);
  return Number(env, args.ok() ? TryReceive(fd, bytes.data, bytes.length) : -EINVAL);
}

// tryAccept(fd)
napi_value Accept(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  return Number(env, args.ok() ? TryAccept(fd) : -EINVAL);
}

// tuneSocket(fd, keepAliveS)
napi_value Tune(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int fd = args.Int(0);
  const int keep_alive_s = args.Int(1);
  if (args.ok()) TuneSocket(fd, keep_alive_s);
  return nullptr;
}

// socketAddress(fd, ofPeer)
napi_value Address(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int fd = args.Int(0);
  const bool of_peer = args.Int(1) != 0;
  const std::string address = SocketAddress(args.ok() ? fd : -1, of_peer);
  napi_value result = nullptr;
  napi_create_string_latin1(env, address.data(), address.size(), &result);
  return result;
}

// socketPair(fds)
napi_value Pair(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const Bytes fds = args.Buffer(0);
  return Number(env, fds.length == 2 * sizeof(int) ? SocketPair(reinterpret_cast<int*>(fds.data)) : -EINVAL);
}

// sendDatagram(address, message)
napi_value Datagram(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const Bytes address = args.Buffer(0);
  const Bytes message = args.Buffer(1);
  return Number(env, args.ok() ? SendDatagram(address.data, address.length, message.data, message.length) : -EINVAL);
}

// exchange(host, port, timeoutMs, request, lines): a Buffer with the ExchangeStage in its first byte, then the reply
napi_value ExchangeWithPeer(napi_env env, napi_callback_info info) {
  Arguments<5> args(env, info);
  const std::string host = args.Text(0);
  const int port = args.Int(1);
  const int timeout_ms = args.Int(2);
  const Bytes request = args.Buffer(3);
  const size_t lines = args.Size(4);
  if (!args.ok()) return nullptr;
  std::string reply(1, '\0');
  reply[0] = static_cast<char>(Exchange(host, port, timeout_ms, request.data, request.length, lines, &reply));
  napi_value result = nullptr;
  napi_create_buffer_copy(env, reply.size(), reply.data(), nullptr, &result);
  return result;
}

}  // namespace

bool ExportSockets(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"sendBuffers", SendArray}, {"sendRange", SendRange}, {"sendEach", SendEach}, {"shutDown", ShutDown},
                 {"tryReceive", Receive}, {"tryAccept", Accept}, {"tuneSocket", Tune}, {"socketAddress", Address},
                 {"socketPair", Pair}, {"sendDatagram", Datagram}, {"exchange", ExchangeWithPeer},
                 {"unsentInKernel", Unsent}});
}

}  // namespace millrace
