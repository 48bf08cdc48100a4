// Socket calls that never wait, and need neither the event loop nor Node's streams.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace millrace {

// Bytes received, 0 at the end of the stream, or -errno (-EAGAIN: no input).
int64_t TryReceive(int fd, uint8_t* bytes, size_t length);

// The descriptor of a new connection, closed on exec and not blocking, or -errno (-EAGAIN: no connection is pending).
int64_t TryAccept(int fd);

// Sets TCP_NODELAY, and keep-alive probes after `keep_alive_s` idle seconds (0 for none).
void TuneSocket(int fd, int keep_alive_s);

// '1.2.3.4:5' or '[::1]:5', of the peer's end of a TCP connection or our own; '?:0' on failure.
std::string SocketAddress(int fd, bool of_peer);

// Two connected Unix stream sockets, closed on exec and not blocking. Returns 0 or -errno.
int SocketPair(int fds[2]);

// Sends one datagram to a Unix socket, whose address is abstract if it begins with a zero byte. Returns 0 or -errno.
int SendDatagram(const uint8_t* address, size_t address_length, const uint8_t* message, size_t length);

}  // namespace millrace
