#include "net/reactor.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "check.h"

namespace millrace {
namespace {

// Per socket and iteration, so that one client cannot starve the others.
constexpr size_t kReceiveBytesMax = 64 * 1024;
// With less room than this in the buffer, a socket waits for the next iteration: many tiny reads cost more.
constexpr size_t kReceiveBytesMin = 16 * 1024;
// The time budget of an iteration. Its replies, and all other work on the loop, wait for its end.
constexpr uint64_t kIterationNs = 1000 * 1000;
// Input between two readings of the clock. Its cost is unpredictable, and far higher just after a checkpoint's
// snapshot.
constexpr size_t kBatchBytes = 2 * 1024;
// Events per epoll_wait. The kernel reports ready sockets round robin, so an iteration costs no more among thousands.
constexpr int kPolledMax = 128;

// 0 on failure.
int OptionOf(int fd, int name) {
  int value = 0;
  socklen_t length = sizeof(value);
  getsockopt(fd, SOL_SOCKET, name, &value, &length);
  return value;
}

int AcceptFrom(int listening_fd) {
  const int fd = TEMP_FAILURE_RETRY(accept4(listening_fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  return fd < 0 ? -errno : fd;
}

int OpenSpare() { return open("/", O_PATH | O_CLOEXEC); }

}  // namespace

int ReserveWatch(uv_loop_t* loop, int fd) {
  epoll_event event = {};
  event.data.fd = fd;
  return epoll_ctl(uv_backend_fd(loop), EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : -errno;
}

Reactor::Reactor(uint8_t* input, size_t input_bytes, ReactorEvent* events, size_t events_max, Callback callback,
                 void* context)
    : input_(input),
      input_bytes_(input_bytes),
      events_(events),
      events_max_(events_max),
      callback_(callback),
      context_(context) {}

int Reactor::Start(uv_loop_t* loop) {
  epoll_fd_ = epoll_create1(EPOLL_CLOEXEC);
  if (epoll_fd_ < 0) return -errno;
  const int status = uv_poll_init(loop, &poll_, epoll_fd_);
  if (status != 0) return status;
  uv_check_init(loop, &check_);
  uv_idle_init(loop, &idle_);
  poll_.data = check_.data = idle_.data = this;
  // Only sockets keep the process alive.
  uv_unref(reinterpret_cast<uv_handle_t*>(&poll_));
  uv_unref(reinterpret_cast<uv_handle_t*>(&check_));
  uv_unref(reinterpret_cast<uv_handle_t*>(&idle_));
  uv_check_start(&check_, OnCheck);
  return uv_poll_start(&poll_, UV_READABLE,
                       [](uv_poll_t* poll, int, int) { static_cast<Reactor*>(poll->data)->ready_ = true; });
}

int Reactor::Add(int fd) {
  if (OptionOf(fd, SO_TYPE) != SOCK_STREAM) {
    close(fd);
    return -ENOTSOCK;
  }
  if (free_slots_.empty()) {
    free_slots_.push_back(sockets_.size());
    sockets_.emplace_back();
  }
  const size_t slot = free_slots_.back();
  free_slots_.pop_back();
  CHECK(sockets_[slot].fd < 0 && sockets_[slot].watched == 0, "a free slot has no socket");
  sockets_[slot].fd = fd;
  sockets_[slot].may_read_short = false;
  return static_cast<int>(slot);
}

int Reactor::AddListener(int fd) {
  const int slot = Add(fd);
  if (slot < 0) return slot;
  if (spare_fd_ < 0) spare_fd_ = OpenSpare();
  sockets_[slot].is_listening = true;
  listening_slots_.push_back(slot);
  Watch(slot, kWatchRead);
  const int refusal = sockets_[slot].refusal;
  if (refusal == 0) return slot;
  Close(slot);
  return -refusal;
}

int Reactor::Accept(size_t slot) {
  if (slot >= sockets_.size() || !sockets_[slot].is_listening) return -EBADF;
  const int result = AcceptFrom(sockets_[slot].fd);
  if ((result == -EMFILE || result == -ENFILE) && spare_fd_ >= 0) {
    // A connection that stayed in the backlog would leave its client waiting, and wake the loop again and again.
    close(std::exchange(spare_fd_, -1));
    if (const int fd = AcceptFrom(sockets_[slot].fd); fd >= 0) close(fd);
  }
  // Another thread may take the number first, so each call tries again.
  if (spare_fd_ < 0) spare_fd_ = OpenSpare();
  return result;
}

void Reactor::Watch(size_t slot, int watched) {
  if (slot >= sockets_.size() || sockets_[slot].fd < 0 || sockets_[slot].watched == watched) return;
  Socket& socket = sockets_[slot];
  if (socket.refusal != 0) return;
  // An unwatched socket leaves the set, or epoll would report its hang-up for ever.
  const int operation = watched == 0 ? EPOLL_CTL_DEL : socket.watched == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  SetWatched(socket, watched);
  Register(slot, operation);
}

void Reactor::SetWatched(Socket& socket, int watched) {
  CHECK(socket.watched == 0 || watched_count_ > 0, "a watched socket is counted");
  if (socket.watched == 0 && watched != 0 && watched_count_++ == 0) uv_ref(reinterpret_cast<uv_handle_t*>(&poll_));
  if (socket.watched != 0 && watched == 0 && --watched_count_ == 0) uv_unref(reinterpret_cast<uv_handle_t*>(&poll_));
  socket.watched = watched;
}

void Reactor::Register(size_t slot, int operation) {
  const Socket& socket = sockets_[slot];
  epoll_event event = {};
  if ((socket.watched & kWatchRead) != 0) event.events |= EPOLLIN | EPOLLRDHUP;
  // Reads are edge-triggered, or the kernel would poll every socket in queue_ again in each iteration.
  if ((socket.watched & kWatchWrite) != 0) event.events |= EPOLLOUT;
  else if (!socket.is_listening) event.events |= EPOLLET | EPOLLPRI;
  event.data.u64 = slot;
  if (epoll_ctl(epoll_fd_, operation, socket.fd, &event) != 0) Refuse(slot, errno);
}

void Reactor::Refuse(size_t slot, int error) {
  Socket& socket = sockets_[slot];
  socket.refusal = error;
  SetWatched(socket, 0);
  // Should this fail as well, closing the descriptor takes it out of the set.
  epoll_ctl(epoll_fd_, EPOLL_CTL_DEL, socket.fd, nullptr);
  Enqueue(slot);
  uv_idle_start(&idle_, [](uv_idle_t*) {});
}

// A socket that is still waiting from the previous iteration keeps its place.
void Reactor::Enqueue(size_t slot) {
  if (sockets_[slot].queued) return;
  sockets_[slot].queued = true;
  queue_.push_back(slot);
}

void Reactor::Close(size_t slot) {
  if (slot >= sockets_.size() || sockets_[slot].fd < 0) return;
  Watch(slot, 0);
  close(sockets_[slot].fd);
  sockets_[slot].fd = -1;
  sockets_[slot].refusal = 0;
  if (std::exchange(sockets_[slot].is_listening, false)) std::erase(listening_slots_, slot);
  closed_slots_.push_back(slot);
}

void Reactor::Stop() {
  for (size_t slot = 0; slot < sockets_.size(); slot++) Close(slot);
  CHECK(watched_count_ == 0, "closed sockets are not watched");
  if (spare_fd_ >= 0) close(spare_fd_);
  const auto closed = [](uv_handle_t* handle) {
    auto* reactor = static_cast<Reactor*>(handle->data);
    if (--reactor->handles_ > 0) return;
    close(reactor->epoll_fd_);
    delete reactor;
  };
  uv_close(reinterpret_cast<uv_handle_t*>(&check_), closed);
  uv_close(reinterpret_cast<uv_handle_t*>(&idle_), closed);
  uv_close(reinterpret_cast<uv_handle_t*>(&poll_), closed);
}

bool Reactor::Poll() {
  epoll_event ready[kPolledMax];
  const int count = epoll_wait(epoll_fd_, ready, kPolledMax, 0);
  for (int i = 0; i < count && count_ < events_max_; i++) {
    const size_t slot = ready[i].data.u64;
    const uint32_t events = ready[i].events;
    Socket& socket = sockets_[slot];
    if (socket.watched == 0) continue;
    if (socket.is_listening) {
      Report(slot, kAcceptable, 0);
      continue;
    }
    if ((events & EPOLLERR) != 0) {
      const int reason = OptionOf(socket.fd, SO_ERROR);
      Watch(slot, 0);
      Report(slot, reason > 0 ? -reason : -ECONNRESET, 0);
      continue;
    }
    if ((events & (EPOLLOUT | EPOLLHUP)) != 0 && (socket.watched & kWatchWrite) != 0) Report(slot, kWritable, 0);
    if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLPRI)) != 0) socket.may_read_short = true;
    if ((events & (EPOLLIN | EPOLLHUP)) != 0) Enqueue(slot);
  }
  return count < kPolledMax;
}

void Reactor::ReceiveQueued() {
  const size_t enough = used_ + kBatchBytes;
  while (!queue_.empty() && used_ < enough && input_bytes_ - used_ >= kReceiveBytesMin && count_ < events_max_) {
    const size_t slot = queue_.front();
    queue_.pop_front();
    CHECK(sockets_[slot].queued, "a slot is queued once");
    sockets_[slot].queued = false;
    if (sockets_[slot].refusal != 0) Report(slot, -sockets_[slot].refusal, 0);
    else if ((sockets_[slot].watched & kWatchRead) != 0) Receive(slot);
  }
}

void Reactor::Receive(size_t slot) {
  const size_t room = std::min(input_bytes_ - used_, kReceiveBytesMax);
  // Not recv(), for the reason in socket_send.cc.
  const ssize_t received = TEMP_FAILURE_RETRY(
      syscall(SYS_recvfrom, sockets_[slot].fd, input_ + used_, room, MSG_DONTWAIT, nullptr, nullptr));
  if (received > 0) {
    Report(slot, static_cast<int32_t>(received), used_);
    used_ += static_cast<size_t>(received);
    // Input may be left, and the edge trigger would not report it again.
    if (static_cast<size_t>(received) == room || sockets_[slot].may_read_short) Register(slot, EPOLL_CTL_MOD);
    return;
  }
  if (received < 0 && errno == EAGAIN) return;
  Report(slot, received == 0 ? 0 : -errno, 0);
  // A socket at its end would be reported as readable for ever.
  Watch(slot, sockets_[slot].watched & ~kWatchRead);
}

void Reactor::Report(size_t slot, int32_t result, size_t offset) {
  CHECK(count_ < events_max_, "an event is reported only while there is room for it");
  events_[count_++] = ReactorEvent{static_cast<int32_t>(slot), result, static_cast<int32_t>(offset)};
}

void Reactor::OnCheck(uv_check_t* check) {
  auto* reactor = static_cast<Reactor*>(check->data);
  if (reactor->ready_ || !reactor->queue_.empty()) reactor->RunIteration();
  if (reactor->queue_.empty() || uv_is_closing(reinterpret_cast<uv_handle_t*>(check))) uv_idle_stop(&reactor->idle_);
  else uv_idle_start(&reactor->idle_, [](uv_idle_t*) {});
  for (const size_t slot : reactor->closed_slots_) reactor->free_slots_.push_back(slot);
  reactor->closed_slots_.clear();
}

size_t Reactor::ReceiveMore() {
  if (!queue_.empty() && uv_hrtime() < deadline_ns_) ReceiveQueued();
  return count_;
}

void Reactor::RunIteration() {
  if (ready_ && (queue_.size() >= kPolledMax || !Poll())) {
    // Behind thousands of busy sockets a listening one would be reported so seldom that its backlog overflows.
    for (const size_t slot : listening_slots_) {
      if (count_ < events_max_) Report(slot, kAcceptable, 0);
    }
  }
  ready_ = false;
  ReceiveQueued();
  if (count_ == 0) return;
  deadline_ns_ = uv_hrtime() + kIterationNs;
  callback_(context_, count_);
  count_ = 0;
  used_ = 0;
}

}  // namespace millrace
