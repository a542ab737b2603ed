/** Why the client itself gives up a stream that still works. */
export class Reconnect extends Error {}
