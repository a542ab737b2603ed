// Linux process controls that Swift cannot call, because prctl(2) is variadic. They do nothing on other systems.

/// Makes orphaned descendants children of this process instead of children of init.
void moai_become_subreaper(void);

/// Sets the name that `ps` shows.
void moai_set_process_name(const char *name);

// The sandbox's relay, which forks. Swift cannot.

/// Returns a Unix socket that listens at the path or is connected to it, or -1.
int moai_unix_socket(const char *path, int listens);

/// Copies bytes between two sockets until both directions have ended, or either socket fails.
void moai_pump(int client, int server);

/// Starts a process that forwards a loopback port to a Unix socket. Returns 0 once the port accepts connections.
int moai_relay_port(int port, const char *path);
