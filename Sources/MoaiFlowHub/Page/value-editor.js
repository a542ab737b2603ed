// Edits a state value without overwriting changes that the user has not seen.
import {keepsNumbers, Problem} from "./api.js";
import {muted} from "./components.js";
import {editableJson, fill, h} from "./dom.js";
import {block} from "./format.js";
import {agentLink} from "./links.js";

/**
 * @param {string} path the key's route
 * @param {Json} reading
 * @param {Context} context
 */
export function valueEditor(path, reading, context) {
  const text = editableJson(reading.value);
  const hasNumbers = /\d/.test(text.replace(/"(?:[^"\\]|\\.)*"/g, ""));
  if (hasNumbers && !keepsNumbers) {
    return muted(
        "This browser could change the numbers in this value. Edit it with ", h("code", {}, "moai-flow state set"),
        ".");
  }
  const attributes = {class: "code", rows: 8, "aria-label": "New value as JSON", "data-revision": reading.revision};
  const input = h("textarea", {...attributes, "data-focus": `edit ${path}`});
  input.defaultValue = text;
  const conflict = h("div", {"aria-live": "polite"});

  const showConflict = async () => {
    const current = await context.swarm.find("unknown_key", path);
    input.dataset.revision = current?.revision ?? 0;
    const cause = current ? [agentLink(current.agent_id), " changed this value"] : "This key was deleted";
    const message = h("span", {}, cause, " while you were editing, so nothing was saved. Save again to overwrite it.");
    fill(conflict, h("p", {class: "callout tone-warning"}, message), current && block(current.value));
  };
  const submit = context.action(async (author) => {
    const typed = input.value;
    // This only validates. The request contains the text as typed, which preserves its numbers.
    JSON.parse(typed);
    const condition = reading.crdt_type === "register" ? "if_revision" : "base";
    const body =
        `{"agent_id": ${JSON.stringify(author)}, "${condition}": ${input.dataset.revision}, "value": ${typed}}`;
    let saved;
    try {
      saved = await context.swarm.send("PUT", path, body);
    } catch (error) {
      if (error instanceof Problem && error.code === "condition_failed") return showConflict();
      throw error;
    }
    fill(conflict);
    // If the user has kept typing, the text lacks what other agents merged in, so its base must not advance.
    if (input.value !== typed && condition === "base") return;
    if (input.value === typed) input.value = editableJson(saved.value);
    input.defaultValue = editableJson(saved.value);
    input.dataset.revision = saved.revision;
  });
  const form =
      h("form", {submit}, input, conflict, h("div", {class: "toolbar"}, h("button", {class: "primary"}, "Save")));
  return h("details", {}, h("summary", {}, "Edit value"), form);
}
