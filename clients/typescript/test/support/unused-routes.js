/** The routes that the client has no method for, by reason. "~" stands for the path of a swarm. */
export const REASONS = {
  "The dashboard shows these to people.": [
    "GET /", "GET /page/{file}", "GET /v1/session", "POST /v1/session", "DELETE /v1/session", "GET ~/overview",
    "GET ~/search", "GET ~/runs", "GET ~/runs/{run}", "GET ~/run-report"
  ],
  "Monitoring and code generators read these.": ["GET /healthz", "GET /readyz", "GET /metrics", "GET /openapi.json"],
  "MCP clients have their own SDK.": ["GET /mcp", "POST /mcp", "DELETE /mcp"],
  "Operators use the command line for these.":
      ["POST /v1/backup", "GET /v1/tokens", "POST /v1/tokens", "DELETE /v1/tokens", "POST ~/skip", "GET ~/replicas"],
  "These serve the hooks and the MCP server of coding agents. A program waits in claim, receive or get.": [
    "POST ~/agents/{agent}/catch-up", "GET ~/agents/{agent}/concerns", "GET ~/agents/{agent}/notice",
    "GET ~/agents/{agent}/outlook", "POST ~/reservations/conflicts"
  ],
  "withHeartbeats keeps an agent online.": ["GET ~/agents/{agent}/presence"],
  "Every task method accepts a number or a name.": ["GET ~/lookup"],
  "Only the command line sends and repairs the writes of a replica folder.": [
    "GET ~/replicas/{replica}", "DELETE ~/replicas/{replica}", "POST ~/replicas/{replica}/deltas",
    "POST ~/replicas/{replica}/resolve"
  ],
};
