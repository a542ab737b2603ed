// Recognizes what `moai-flow run` stores in a swarm, so that other views can show it in words or leave it out.

/** The start of a failure's reason if the agent gave up instead of failing. */
const blockedPrefix = "blocked: ";

/** @param {string} agent */
export function isRunner(agent) { return agent.startsWith("runner-"); }

/** @param {string} key */
export function isRunnerKey(key) { return key.startsWith("runner/"); }

/** @param {string | undefined} reason */
export function hasGivenUp(reason) { return reason?.startsWith(blockedPrefix) ?? false; }

/**
 * A failure's reason, for a place that already shows whether the task is blocked or has failed.
 * @param {string} reason
 */
export function stopDetail(reason) { return hasGivenUp(reason) ? reason.slice(blockedPrefix.length) : reason; }

/**
 * Drops the path of a check's log, which would crowd out the rest. The attempt's page shows that output.
 * @param {string} text
 */
export function withoutLogPath(text) { return text.replace(/ \(output in [^)]*\)/, ""); }

/**
 * A failure's reason for a list.
 * @param {string} reason
 */
export function briefReason(reason) { return withoutLogPath(stopDetail(reason)); }
