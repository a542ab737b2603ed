// A worker that sends a tick every few seconds. Browsers slow the timers of a hidden tab to one per minute, but not the
// timers of its workers.
setInterval(() => postMessage(null), 3000);
