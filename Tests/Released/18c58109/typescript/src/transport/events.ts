import {MoaiFlowError} from "../errors.js";
import {MAX_TEXT_LENGTH} from "./exchange.js";

export interface ServerEvent {
  name: string;
  id: string|undefined;
  data: string;
}

/** Parses server-sent events with LF or CRLF line ends. An event that is cut off is dropped. */
export async function* parseEvents(parts: AsyncIterable<string>): AsyncGenerator<ServerEvent, void> {
  let event: ServerEvent = {name: "message", id: undefined, data: ""};
  let unfinished = "";
  for await (const part of parts) {
    // Only the new part is searched, so that a long line costs linear time.
    const lines = part.split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? "";
    for (const line of lines.map(each => each.endsWith("\r") ? each.slice(0, -1) : each)) {
      const [prefix = "", field] = /^([^:]*):? ?/.exec(line) ?? [];
      const value = line.slice(prefix.length);
      if (field === "event") event.name = value;
      if (field === "id") event.id = value;
      if (field === "data") event.data += event.data ? `\n${value}` : value;
      if (line !== "") continue;
      if (event.data) yield event;
      event = {name: "message", id: undefined, data: ""};
    }
    if (unfinished.length + event.data.length > MAX_TEXT_LENGTH) throw new MoaiFlowError("an event exceeds 256 MiB");
  }
}
