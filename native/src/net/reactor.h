// The sockets of all clients on Node's own event loop, without Node's streams: what arrives in one turn of the loop is
// received into one buffer and told in one call.
// They lie in an epoll set of its own, which the loop watches as one descriptor (docs/internals/networking.md).
// What would make the turn long waits for the next (docs/internals/scheduling.md).
//
// Life of a socket: Add, any number of Watch, Close; its slot is used again only in a later turn, so that what was
// received before its end cannot be taken for its successor's.

#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

namespace millrace {

// What happened at a socket. Layout shared with src/native/reactor.ts.
struct ReactorEvent {
  int32_t slot;
  // Bytes received; 0 at the end of the stream; -errno; kWritable.
  int32_t result;
  // Where the bytes lie in the buffer.
  int32_t offset;
};

constexpr int32_t kWritable = INT32_MIN;
constexpr int kWatchRead = 1;
constexpr int kWatchWrite = 2;

// Enters a socket that libuv is about to watch into the loop's epoll set. libuv aborts when the kernel refuses it a
// watch, but takes over one that exists. 0, or -errno.
int ReserveWatch(uv_loop_t* loop, int fd);

class Reactor {
 public:
  // Called once a turn with the number of its first events; must not throw.
  using Turn = void (*)(void* context, size_t events);

  // `input` and `events` stay the caller's and must outlive the reactor.
  Reactor(uint8_t* input, size_t input_bytes, ReactorEvent* events, size_t events_max, Turn turn, void* context);
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  // 0, or -errno.
  int Start(uv_loop_t* loop);
  // Takes over a connected socket; returns its slot, or -errno, and then the descriptor is closed.
  int Add(int fd);
  // What to look for from now on: kWatchRead, kWatchWrite, both, or 0. If the kernel refuses, the socket is
  // watched no more and its next event is that error.
  void Watch(size_t slot, int watched);
  // Within a turn: hears some more sockets if there is time left. Returns the number of all its events.
  size_t ReceiveMore();
  // Closes the descriptor.
  void Close(size_t slot);
  // The loop forgets the reactor, which deletes itself when the loop has let go of it. Closes remaining sockets.
  void Stop();

 private:
  struct Socket {
    // -1 in a slot that is free.
    int fd = -1;
    int watched = 0;
    // Readable, and not heard yet: it is in queue_.
    bool queued = false;
    // A receive may leave something although it had room: the stream's end, or what follows an urgent byte.
    bool stops_short = false;
    // Why the kernel refused to watch it; 0 if it has not.
    int refusal = 0;
  };

  static void OnCheck(uv_check_t* check);
  // Tells the kernel what is watched for; it then names the socket if that is there already.
  void Register(size_t slot, int operation);
  void SetWatched(Socket& socket, int watched);
  void Refuse(size_t slot, int error);
  void Enqueue(size_t slot);
  void Poll();
  void RunTurn();
  void ReceiveQueued();
  void Receive(size_t slot);
  void Report(size_t slot, int32_t result, size_t offset);

  uint8_t* const input_;
  const size_t input_bytes_;
  ReactorEvent* const events_;
  const size_t events_max_;
  const Turn turn_;
  void* const context_;
  int epoll_fd_ = -1;
  uv_poll_t poll_ = {};
  uv_check_t check_ = {};
  // Keeps the loop from sleeping while sockets wait in queue_.
  uv_idle_t idle_ = {};
  // Of those three, how many the loop has not let go of.
  int handles_ = 3;
  // The loop has found some socket ready.
  bool ready_ = false;
  size_t watched_count_ = 0;
  uint64_t turn_over_ns_ = 0;
  size_t used_ = 0;
  size_t count_ = 0;
  // Slots of readable sockets, those first that found no room in the turn before.
  std::deque<size_t> queue_;
  std::vector<Socket> sockets_;
  std::vector<size_t> free_slots_;
  // Free when the turn is over.
  std::vector<size_t> closed_slots_;
};

}  // namespace millrace
