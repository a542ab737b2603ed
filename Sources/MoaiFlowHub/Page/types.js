// Type declarations for the other modules. Only the type checker reads this file.

/** @typedef {Node | string | number | null | undefined | false | any[]} Child */

/**
 * What every view gets to work with.
 * @typedef {object} Context
 * @property {import("./api.js").Swarm} swarm
 * @property {Session} session
 * @property {import("./log.js").Log} log
 * @property {import("./records.js").Records} records
 * @property {string[]} parts the path segments of the URL after the view's name
 * @property {URLSearchParams} query the filters in the URL
 * @property {boolean} canWrite
 * @property {boolean} isAdmin
 * @property {() => string | null} userName the name under which the user's actions are recorded
 * @property {(work: (author: string) => Promise<any>) => (event?: Event) => void} action makes a handler for a write
 * @property {() => void} refresh loads and draws the view again soon
 * @property {() => void} redraw draws the view again now, from the data that it already has
 * @property {<T>(key: string, create: () => T) => T} memo keeps a value until the user leaves the view
 */

/**
 * @typedef {object} View
 * @property {string} title
 * @property {number} [pollInterval] the time between loads in milliseconds, for data that is not in the log
 * @property {(context: Context) => Promise<any>} load
 * @property {(data: any, context: Context) => Child[]} draw
 */

/** @typedef {{needs_token: boolean, role?: string, agent_id?: string, swarm?: string, project?: string}} Session */

/**
 * Records from the HTTP API. `/openapi.json` describes their fields.
 * @typedef {Record<string, any>} Json
 */

/** @typedef {Json & {id: string, state: string, depends_on: string[], failures: Json[], notes?: Json[]}} Task */
/** @typedef {Json & {agent_id: string, capabilities: string[], leases: Json[]}} Agent */
/** @typedef {Json & {id: string, electorate: Json[], votes: Json[], options?: string[]}} Proposal */

/**
 * An attempt, which the API calls a run. Its phase is only a label, so compare its state instead.
 * @typedef {Json & {id: string, state: AttemptState, phase: string, outcome: string | null, denied: string[]}} Run
 * @typedef {"working"|"queued"|"needs_approval"|"paused"|"completed"|"blocked"|"failed"|"stopped"} AttemptState
 */

/** @typedef {{time: string, kind: string, text: string}} Entry an entry of a run's transcript */

/**
 * The report on one invocation of `moai-flow run`.
 * @typedef {object} RunReport
 * @property {Json & {number: number, branch: string, stop_reason: string | null}} run
 * @property {string} headline
 * @property {number | null} dollars
 * @property {number | null} tokens
 * @property {boolean} has_unknown_cost
 * @property {{text: string, command: string | null}[]} needs_you
 * @property {string[]} warnings
 * @property {ReportedTask[]} tasks riskiest first
 * @property {string[]} commands
 */

/** @typedef {Json & {task_id: string, facts: string[], warnings: string[], files: string[]}} ReportedTask */

/**
 * @typedef {object} Overview
 * @property {Record<string, number>} counts
 * @property {number} open_questions
 * @property {number} stuck
 * @property {Json[]} questions
 * @property {Json[]} failed
 * @property {Json[]} working
 * @property {Json[]} next
 * @property {(Json & {blocked_by: Json[]})[]} blocked
 * @property {Json[]} plans
 */
