#include "CNats.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

static moai_nats functions;
static const char *failure;
static char text[256];

static void load(void) {
  // Each minor version has its own library name. The functions below are in all of them from 3.4 on.
  void *library = NULL;
  for (int minor = 63; !library && minor >= 4; minor--) {
    snprintf(text, sizeof text, "libnats.so.3.%d", minor);
    library = dlopen(text, RTLD_NOW | RTLD_LOCAL);
  }
  if (!library) library = dlopen("libnats.so", RTLD_NOW | RTLD_LOCAL);
  if (!library) library = dlopen("libnats.dylib", RTLD_NOW | RTLD_LOCAL);
  // macOS does not search Homebrew's folders.
  if (!library) library = dlopen("/opt/homebrew/lib/libnats.dylib", RTLD_NOW | RTLD_LOCAL);
  if (!library) library = dlopen("/usr/local/lib/libnats.dylib", RTLD_NOW | RTLD_LOCAL);
  if (!library) {
    failure = "libnats is not installed; on Debian and Ubuntu, run 'apt install libnats-dev'";
    return;
  }
  const struct {
    const char *name;
    void **place;
  } all[] = {
#define FUNCTION(member, symbol) {symbol, (void **)&functions.member}
      FUNCTION(options_create, "natsOptions_Create"),
      FUNCTION(options_destroy, "natsOptions_Destroy"),
      FUNCTION(options_set_servers, "natsOptions_SetServers"),
      FUNCTION(options_set_no_randomize, "natsOptions_SetNoRandomize"),
      FUNCTION(options_set_name, "natsOptions_SetName"),
      FUNCTION(options_set_user, "natsOptions_SetUserInfo"),
      FUNCTION(options_set_credentials, "natsOptions_SetUserCredentialsFromFiles"),
      FUNCTION(options_set_secure, "natsOptions_SetSecure"),
      FUNCTION(options_set_trusted, "natsOptions_LoadCATrustedCertificates"),
      FUNCTION(options_set_max_reconnect, "natsOptions_SetMaxReconnect"),
      FUNCTION(options_set_reconnect_wait, "natsOptions_SetReconnectWait"),
      FUNCTION(options_set_reconnect_jitter, "natsOptions_SetReconnectJitter"),
      FUNCTION(options_set_timeout, "natsOptions_SetTimeout"),
      FUNCTION(options_set_write_deadline, "natsOptions_SetWriteDeadline"),
      FUNCTION(options_set_ping_interval, "natsOptions_SetPingInterval"),
      FUNCTION(options_set_max_pings_out, "natsOptions_SetMaxPingsOut"),
      FUNCTION(options_set_no_echo, "natsOptions_SetNoEcho"),
      FUNCTION(options_set_send_asap, "natsOptions_SetSendAsap"),
      FUNCTION(options_use_global_delivery, "natsOptions_UseGlobalMessageDelivery"),
      FUNCTION(connect, "natsConnection_Connect"),
      FUNCTION(close, "natsConnection_Close"),
      FUNCTION(connection_destroy, "natsConnection_Destroy"),
      FUNCTION(is_closed, "natsConnection_IsClosed"),
      FUNCTION(connection_error, "natsConnection_GetLastError"),
      FUNCTION(local_address, "natsConnection_GetLocalIPAndPort"),
      FUNCTION(server_address, "natsConnection_GetConnectedUrl"),
      FUNCTION(max_payload, "natsConnection_GetMaxPayload"),
      FUNCTION(publish, "natsConnection_PublishMsg"),
      FUNCTION(subscribe, "natsConnection_Subscribe"),
      FUNCTION(flush, "natsConnection_FlushTimeout"),
      FUNCTION(set_pending_limits, "natsSubscription_SetPendingLimits"),
      FUNCTION(set_on_complete, "natsSubscription_SetOnCompleteCB"),
      FUNCTION(subscription_destroy, "natsSubscription_Destroy"),
      FUNCTION(message_create, "natsMsg_Create"),
      FUNCTION(message_destroy, "natsMsg_Destroy"),
      FUNCTION(message_subject, "natsMsg_GetSubject"),
      FUNCTION(message_data, "natsMsg_GetData"),
      FUNCTION(message_length, "natsMsg_GetDataLength"),
      FUNCTION(header_set, "natsMsgHeader_Set"),
      FUNCTION(header_get, "natsMsgHeader_Get"),
      FUNCTION(status_text, "natsStatus_GetText"),
      FUNCTION(last_error, "nats_GetLastError"),
#undef FUNCTION
  };
  for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
    *all[i].place = dlsym(library, all[i].name);
    if (*all[i].place) continue;
    snprintf(text, sizeof text, "this libnats has no %s; install version 3.4 or later", all[i].name);
    failure = text;
    return;
  }
}

const moai_nats *moai_nats_load(const char **problem) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, load);
  *problem = failure;
  return failure ? NULL : &functions;
}

// The port of an address; -1 if it has none.
static int port_of(const struct sockaddr_storage *address) {
  if (address->ss_family == AF_INET) return ntohs(((const struct sockaddr_in *)address)->sin_port);
  if (address->ss_family == AF_INET6) return ntohs(((const struct sockaddr_in6 *)address)->sin6_port);
  return -1;
}

static bool connects(int descriptor, int own_port, int other_port) {
  struct sockaddr_storage own, other;
  socklen_t own_size = sizeof own, other_size = sizeof other;
  return !getsockname(descriptor, (struct sockaddr *)&own, &own_size) && port_of(&own) == own_port &&
         !getpeername(descriptor, (struct sockaddr *)&other, &other_size) && port_of(&other) == other_port;
}

void moai_nats_move_on(natsConnection *connection) {
  char *host = NULL, url[512];
  int port;
  if (functions.local_address(connection, &host, &port)) return;
  free(host);
  if (functions.server_address(connection, url, sizeof url)) return;
  const char *colon = strrchr(url, ':');
  DIR *open = colon ? opendir("/dev/fd") : NULL;
  if (!open) return;
  for (struct dirent *entry; (entry = readdir(open));) {
    int descriptor = atoi(entry->d_name);
    // The library keeps the descriptor, and closes it itself.
    if (connects(descriptor, port, atoi(colon + 1))) shutdown(descriptor, SHUT_RDWR);
  }
  closedir(open);
}
