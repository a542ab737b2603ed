// What MoaiFlow uses of libnats (nats.c, Apache License 2.0), found when the program runs: nobody needs the library who has no NATS.
#ifndef MOAI_CNATS_H
#define MOAI_CNATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct __natsOptions natsOptions;
typedef struct __natsConnection natsConnection;
typedef struct __natsSubscription natsSubscription;
typedef struct __natsMsg natsMsg;
// NATS_OK is 0.
typedef int natsStatus;
typedef void (*natsMsgHandler)(natsConnection *, natsSubscription *, natsMsg *, void *closure);
typedef void (*natsOnCompleteCB)(void *closure);

typedef struct {
  natsStatus (*options_create)(natsOptions **);
  void (*options_destroy)(natsOptions *);
  natsStatus (*options_set_servers)(natsOptions *, const char **servers, int count);
  natsStatus (*options_set_name)(natsOptions *, const char *name);
  natsStatus (*options_set_user)(natsOptions *, const char *user, const char *password);
  natsStatus (*options_set_credentials)(natsOptions *, const char *file, const char *seed_file);
  natsStatus (*options_set_secure)(natsOptions *, bool);
  natsStatus (*options_set_trusted)(natsOptions *, const char *file);
  natsStatus (*options_set_max_reconnect)(natsOptions *, int);
  natsStatus (*options_set_reconnect_wait)(natsOptions *, int64_t milliseconds);
  natsStatus (*options_set_reconnect_jitter)(natsOptions *, int64_t milliseconds, int64_t milliseconds_tls);
  natsStatus (*options_set_timeout)(natsOptions *, int64_t milliseconds);
  natsStatus (*options_set_write_deadline)(natsOptions *, int64_t milliseconds);
  natsStatus (*options_set_ping_interval)(natsOptions *, int64_t milliseconds);
  natsStatus (*options_set_max_pings_out)(natsOptions *, int);
  natsStatus (*options_set_no_echo)(natsOptions *, bool);
  natsStatus (*options_set_no_randomize)(natsOptions *, bool);
  natsStatus (*options_set_send_asap)(natsOptions *, bool);
  natsStatus (*options_use_global_delivery)(natsOptions *, bool);
  natsStatus (*connect)(natsConnection **, natsOptions *);
  void (*close)(natsConnection *);
  void (*connection_destroy)(natsConnection *);
  bool (*is_closed)(natsConnection *);
  // Its last one, with a text that the connection keeps.
  natsStatus (*connection_error)(natsConnection *, const char **text);
  // Makes a text that must be freed.
  natsStatus (*local_address)(natsConnection *, char **host, int *port);
  natsStatus (*server_address)(natsConnection *, char *url, size_t size);
  int64_t (*max_payload)(natsConnection *);
  natsStatus (*publish)(natsConnection *, natsMsg *);
  natsStatus (*subscribe)(natsSubscription **, natsConnection *, const char *subject, natsMsgHandler, void *closure);
  natsStatus (*flush)(natsConnection *, int64_t milliseconds);
  natsStatus (*set_pending_limits)(natsSubscription *, int messages, int bytes);
  natsStatus (*set_on_complete)(natsSubscription *, natsOnCompleteCB, void *closure);
  void (*subscription_destroy)(natsSubscription *);
  natsStatus (*message_create)(natsMsg **, const char *subject, const char *reply, const char *data, int length);
  void (*message_destroy)(natsMsg *);
  const char *(*message_subject)(natsMsg *);
  const char *(*message_data)(natsMsg *);
  int (*message_length)(natsMsg *);
  natsStatus (*header_set)(natsMsg *, const char *key, const char *value);
  natsStatus (*header_get)(natsMsg *, const char *key, const char **value);
  const char *(*status_text)(natsStatus);
  const char *(*last_error)(natsStatus *);
} moai_nats;

// The library, loaded once; null, and why, where it cannot be had.
const moai_nats *moai_nats_load(const char **problem);

// Leaves the server, so that the library goes on at the next one by itself. It has no function for that before version 3.9.
void moai_nats_move_on(natsConnection *);

#endif
