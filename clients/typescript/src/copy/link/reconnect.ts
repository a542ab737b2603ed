/** Why the client itself gives up a stream that still works. */
export class Reconnect extends Error {}

/** The stream has ended because of a tab, a token or a store, and not because of the hub or the network. */
export class Handover extends Error {}
