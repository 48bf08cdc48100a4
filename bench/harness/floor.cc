// The least that a server must do for a client that waits for each reply: an epoll_wait for each turn, a recv and a
// send for each command, and for those that write one pwrite for each turn, followed in `always` by an fdatasync. It
// parses nothing, keeps nothing and answers a constant: what it costs is system calls and the device. Built and
// started by peer.ts as `floor PORT FOLDER POLICY`; measured by bench/commands/floor.ts.

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

namespace {

constexpr int kEventsMax = 256;
constexpr size_t kReceivedBytesMax = 4096;
// Written once and then used as a ring, so that no sync has a new size or new blocks to bring to the device.
constexpr size_t kLogBytes = 16 << 20;
constexpr std::string_view kConstant = "$16\r\nabcdefghijklmnop\r\n";

template <typename Result>
Result Checked(Result result, const char* call) {
  if (result >= 0) return result;
  perror(call);
  exit(1);
}

int Listen(int port) {
  const int listener = Checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
  const sockaddr_in address = {AF_INET, htons(static_cast<uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
  Checked(bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), "bind");
  Checked(listen(listener, SOMAXCONN), "listen");
  return listener;
}

void Watch(int poller, int socket) {
  const int on = 1;
  Checked(setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), "setsockopt");
  epoll_event event = {EPOLLIN, {}};
  event.data.fd = socket;
  Checked(epoll_ctl(poller, EPOLL_CTL_ADD, socket, &event), "epoll_ctl");
}

class Log {
 public:
  Log(const std::string& folder, bool syncs) : syncs_(syncs) {
    file_ = Checked(open((folder + "/log").c_str(), O_CREAT | O_WRONLY, 0600), "open");
    // Page by page: the kernel would cache a long write in large units, and a sync writes whole ones.
    const std::string page(4096, '\0');
    for (size_t at = 0; at < kLogBytes; at += page.size()) Checked(write(file_, page.data(), page.size()), "write");
    Checked(fsync(file_), "fsync");
  }

  void Add(std::string_view command) { pending_ += command; }

  void Commit() {
    if (pending_.empty()) return;
    if (at_ + pending_.size() > kLogBytes) at_ = 0;
    at_ += static_cast<size_t>(Checked(pwrite(file_, pending_.data(), pending_.size(), at_), "pwrite"));
    if (syncs_) Checked(fdatasync(file_), "fdatasync");
    pending_.clear();
  }

 private:
  const bool syncs_;
  int file_;
  size_t at_ = 0;
  std::string pending_;
};

// Of what one recv has brought, which is one command, or the two with which redis-benchmark begins.
std::string_view Answer(std::string_view command, Log* log) {
  constexpr size_t kNameAt = sizeof("*2\r\n$3\r\n") - 1;
  if (command.size() <= kNameAt) return "+PONG\r\n";
  if (command[kNameAt] == 'C') return "-ERR no CONFIG\r\n-ERR no CONFIG\r\n";
  if (command[kNameAt] != 'G') log->Add(command);
  return kConstant;
}

}  // namespace

int main(int, char** arguments) {
  Log log(arguments[2], std::string_view(arguments[3]) == "always");
  const int listener = Listen(atoi(arguments[1]));
  const int poller = Checked(epoll_create1(0), "epoll_create1");
  Watch(poller, listener);
  epoll_event events[kEventsMax];
  char received[kReceivedBytesMax];
  std::vector<std::pair<int, std::string_view>> replies;
  for (;;) {
    // Fails when the process has been stopped and goes on.
    const int ready = epoll_wait(poller, events, kEventsMax, -1);
    for (int i = 0; i < ready; i++) {
      const int socket = events[i].data.fd;
      if (socket == listener) {
        Watch(poller, Checked(accept(listener, nullptr, nullptr), "accept"));
        continue;
      }
      const ssize_t bytes = recv(socket, received, sizeof(received), 0);
      if (bytes <= 0) close(socket);
      else replies.emplace_back(socket, Answer({received, static_cast<size_t>(bytes)}, &log));
    }
    log.Commit();
    for (const auto& [socket, reply] : replies) send(socket, reply.data(), reply.size(), MSG_NOSIGNAL);
    replies.clear();
  }
}
