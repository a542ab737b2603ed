// Edits a state value without overwriting changes that the user has not seen, and without losing the user's text.
import {keepsNumbers, Problem} from "./api.js";
import {muted} from "./components.js";
import {fill, h} from "./dom.js";
import {agentLink} from "./links.js";
import {conflictList, settlementForm} from "./settlement.js";
import {isLarge, valueBlock} from "./value-display.js";
import {ValueInput} from "./value-input.js";

/** @typedef {import("./value-input.js").Submission} Submission */

/** @param {...Child} children */
function warning(...children) {
  return h("p", {class: "callout tone-warning", role: "alert"}, h("span", {}, children));
}

class ValueEditor {
  /**
   * @param {string} path the key's route
   * @param {Json} reading
   * @param {Context} context
   */
  constructor(path, reading, context) {
    this.path = path;
    this.context = context;
    this.isRegister = reading.crdt_type === "register";
    this.input = new ValueInput(`edit ${path}`, reading);
    this.conflict = h("div", {class: "stack"});
  }

  /** @param {string} author */
  async save(author) {
    try {
      await this.write(this.input.submission(), author);
    } catch (error) {
      if (!(error instanceof Problem && error.code === "schema_violation")) throw error;
      this.showViolations(error.body.violations);
    }
  }

  /**
   * @param {Submission} submission
   * @param {string} author
   */
  async write(submission, author) {
    if (this.input.state.strategy !== "merge") return this.replace(submission, author);
    let saved;
    try {
      saved = await this.merge(submission, author);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      if (error.code === "merge_conflict") return this.showConflict(error.body, submission, author);
      if (!["has_siblings", "type_mismatch"].includes(error.code)) throw error;
      this.input.state.strategy = "replace";
      return this.replace(submission, author);
    }
    await this.finish(submission, saved.base, author);
  }

  /**
   * @param {Submission} submission
   * @param {string} author
   * @returns {Promise<Json>}
   */
  async merge(submission, author) {
    const {state} = this.input;
    const base = state.base ? `"base": ${JSON.stringify(state.base)}` : `"base_value": ${state.baseValue}`;
    const body = `{"agent_id": ${JSON.stringify(author)}, ${base}, "merge": ${submission.json}}`;
    try {
      return await this.context.swarm.post(`${this.path}/merge`, body);
    } catch (error) {
      if (!(error instanceof Problem) || error.mayHaveApplied) throw error;
      if (!state.base || !["trimmed", "future_revision"].includes(error.code)) throw error;
      state.base = "";
      return this.merge(submission, author);
    }
  }

  /**
   * Shows the merged value, unless the user has kept typing.
   * @param {Submission} submission
   * @param {string | undefined} base
   * @param {string} author
   */
  async finish(submission, base, author) {
    fill(this.conflict);
    this.input.advance(submission, base);
    await this.replaceKeptWrite(undefined, author);
    // The value is saved, so a failed read must not look like a failed write.
    const reading = await this.context.swarm.get(this.path).catch(() => null);
    if (reading && this.input.isUnchangedSince(submission)) this.input.show(reading);
  }

  /**
   * Discards the write that the hub kept of an earlier attempt, because the user has sent a newer text.
   * @param {number | undefined} id the newer attempt, if the hub keeps it
   * @param {string} author
   */
  async replaceKeptWrite(id, author) {
    const {state} = this.input;
    const earlier = state.kept;
    state.kept = String(id ?? "");
    if (!earlier || earlier === state.kept) return;
    // If this fails, the earlier write was settled elsewhere, or it stays in the Conflicts view.
    await this.context.swarm.post(`/conflicts/${earlier}/settle`, {discard: true, agent_id: author}).catch(() => null);
  }

  /**
   * @param {Json} refusal the body of a `merge_conflict` error
   * @param {Submission} submission
   * @param {string} author
   */
  async showConflict(refusal, submission, author) {
    const {conflict_id: id} = refusal;
    const message = "Your edit conflicts with changes made while you were editing, so nothing was saved. ";
    if (id === undefined) {
      const advice = "It is too large to settle here. Copy your text, and then edit the current value.";
      return fill(
          this.conflict, warning(message, advice), conflictList({...refusal, agent_id: author, keys: []}, null));
    }
    fill(this.conflict, warning(message, "Your text is still in the editor."));
    await this.replaceKeptWrite(id, author);
    const kept = await this.context.swarm.get(`/conflicts/${id}`);
    const form = settlementForm(kept, this.context, (result, settler) => {
      this.input.state.kept = "";
      if (result.kind === "applied") return this.finish(submission, result.keys[0].base, settler);
      if (result.kind === "rejected") return this.showConflict({conflict_id: result.id}, submission, settler);
      return fill(this.conflict);
    });
    this.conflict.append(form);
    this.conflict.firstElementChild?.scrollIntoView({block: "center"});
  }

  /** @param {{path: string, message: string}[]} violations */
  showViolations(violations) {
    const message = "The result would break this key's schema, so nothing was saved. The result includes any " +
        "changes made while you were editing. Correct your text, and save again.";
    const items = violations.map((each) => h("li", {}, h("code", {}, each.path || "The value"), " ", each.message));
    fill(this.conflict, warning(message), h("ul", {}, items));
    this.conflict.firstElementChild?.scrollIntoView({block: "center"});
  }

  /**
   * Writes a value that is not a document: a counter, a set, or a key with siblings.
   * @param {Submission} submission
   * @param {string} author
   */
  async replace(submission, author) {
    const {input} = this;
    const condition = this.isRegister ? "if_revision" : "base";
    const body =
        `{"agent_id": ${JSON.stringify(author)}, "${condition}": ${input.state.revision}, "value": ${submission.json}}`;
    let saved;
    try {
      saved = await this.context.swarm.send("PUT", this.path, body);
    } catch (error) {
      if (error instanceof Problem && error.code === "condition_failed") return this.showNewerValue();
      throw error;
    }
    fill(this.conflict);
    if (input.isUnchangedSince(submission)) return input.show(saved);
    // The user has kept typing. Outside a register, the text lacks what other agents merged in, so its base stays.
    if (!this.isRegister) return;
    input.advance(submission, undefined);
    input.state.revision = saved.revision;
  }

  async showNewerValue() {
    const current = await this.context.swarm.find("unknown_key", this.path);
    this.input.state.revision = current?.revision ?? 0;
    const cause = current ? [agentLink(current.agent_id), " changed this value"] : "This key was deleted";
    const message = warning(cause, " while you were editing, so nothing was saved. Save again to overwrite it.");
    fill(this.conflict, message, current && valueBlock(current.value));
  }
}

/**
 * @param {string} path the key's route
 * @param {Json} reading
 * @param {Context} context
 */
export function valueEditor(path, reading, context) {
  if (isLarge(reading.value)) {
    return muted("This value is too large to edit here. Edit it with ", h("code", {}, "moai-flow state edit"), ".");
  }
  if (!keepsNumbers && /\d/.test(JSON.stringify(reading.value).replace(/"(?:[^"\\]|\\.)*"/g, ""))) {
    return muted(
        "This browser could change the numbers in this value. Edit it with ", h("code", {}, "moai-flow state edit"),
        ".");
  }
  const editor = new ValueEditor(path, reading, context);
  const hint = editor.input.state.strategy === "merge" && muted("Saving merges your edit with changes made meanwhile.");
  const toolbar = h("div", {class: "toolbar"}, h("button", {class: "primary"}, "Save"), hint);
  const form = h("form", {submit: context.action((author) => editor.save(author))}, editor.input.element, toolbar);
  return h("details", {}, h("summary", {}, "Edit value"), form, editor.conflict);
}
