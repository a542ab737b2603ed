#include "CMoaiSystem.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

void moai_pump(int client, int server) {
  const int sockets[2] = {client, server};
  // Each flow holds the bytes that were read from its socket, and not yet written to the other.
  struct {
    char bytes[32768];
    ssize_t start, end;
    int has_ended;
  } flows[2];
  memset(flows, 0, sizeof flows);
  while (!flows[0].has_ended || !flows[1].has_ended) {
    struct pollfd requests[2];
    for (int side = 0; side < 2; side++) {
      int can_read = !flows[side].has_ended && flows[side].start == flows[side].end;
      short events = (can_read ? POLLIN : 0) | (flows[!side].start < flows[!side].end ? POLLOUT : 0);
      requests[side] = (struct pollfd){.fd = events || flows[side].has_ended ? sockets[side] : -1, .events = events};
    }
    if (poll(requests, 2, -1) < 0 && errno != EINTR) return;
    for (int side = 0; side < 2; side++) {
      if (flows[side].has_ended) {
        if (requests[side].revents & (POLLHUP | POLLERR)) return;
        continue;
      }
      ssize_t count;
      if (flows[side].start < flows[side].end) {
        count = send(sockets[!side], flows[side].bytes + flows[side].start, flows[side].end - flows[side].start,
                     MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count > 0) flows[side].start += count;
      } else {
        count = recv(sockets[side], flows[side].bytes, sizeof flows[side].bytes, MSG_DONTWAIT);
        flows[side].start = 0;
        flows[side].end = count > 0 ? count : 0;
        flows[side].has_ended = count == 0;
        if (count == 0) shutdown(sockets[!side], SHUT_WR);
      }
      if (count < 0 && errno != EAGAIN && errno != EINTR) return;
    }
  }
}

int moai_unix_socket(const char *path, int listens) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path, path, sizeof address.sun_path - 1);
  int result = socket(AF_UNIX, SOCK_STREAM, 0);
  if (listens ? bind(result, (struct sockaddr *)&address, sizeof address) == 0 && listen(result, 128) == 0
              : connect(result, (struct sockaddr *)&address, sizeof address) == 0) {
    return result;
  }
  close(result);
  return -1;
}

static _Noreturn void relay(int listener, const char *path) {
  setsid();
  signal(SIGCHLD, SIG_IGN);
  for (int stream = 0; stream < 3; stream++) dup2(listener, stream);
  for (;;) {
    int client = accept(listener, NULL, NULL);
    if (client < 0) usleep(10000);
    if (client >= 0 && fork() == 0) {
      int server = moai_unix_socket(path, 0);
      if (server >= 0) moai_pump(client, server);
      _exit(0);
    }
    close(client);
  }
}

int moai_relay_port(int port, const char *path) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 128) != 0) return -1;
  // The relay must not be a child of the command, which may wait for all its children.
  pid_t child = fork();
  if (child == 0) {
    if (fork() == 0) relay(listener, path);
    _exit(0);
  }
  close(listener);
  return child > 0 && waitpid(child, NULL, 0) == child ? 0 : -1;
}
