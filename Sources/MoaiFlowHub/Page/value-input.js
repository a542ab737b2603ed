// The editor's text field, and the version of the value that its text is based on.
import {parse} from "./api.js";
import {editableJson, h} from "./dom.js";
import {restoreLineEndings, withLineFeeds} from "./line-endings.js";
import {isText} from "./value-display.js";

/**
 * One attempt to save.
 * @typedef {object} Submission
 * @property {string} typed the text in the field
 * @property {string} json the value to write
 */

/** Its state is in the field's `dataset`, because a draft takes that along when the user leaves the view. */
export class ValueInput {
  /**
   * @param {string} name identifies the draft
   * @param {Json} reading
   */
  constructor(name, reading) {
    this.element = h("textarea", {class: "code", spellcheck: "false", "data-focus": name});
    this.state = this.element.dataset;
    this.show(reading);
  }

  /**
   * Replaces the text with a value from the hub.
   * @param {Json} reading
   */
  show({value, base, revision, siblings}) {
    const {element} = this;
    const text = isText(value) ? withLineFeeds(value) : editableJson(value);
    element.defaultValue = text;
    if (element.value !== text) element.value = text;
    element.rows = Math.max(8, text.split("\n", 20).length + 1);
    element.setAttribute("aria-label", isText(value) ? "New text" : "New value as JSON");
    Object.assign(this.state, {
      format: isText(value) ? "text" : "json",
      strategy: base && !siblings ? "merge" : "replace",
      base: base ?? "",
      baseValue: JSON.stringify(value),
      revision
    });
  }

  /**
   * Throws if the text is not valid JSON.
   * @returns {Submission}
   */
  submission() {
    const typed = this.element.value;
    if (this.state.format === "text") {
      return {typed, json: JSON.stringify(restoreLineEndings(typed, parse(this.state.baseValue ?? "")))};
    }
    // This only validates. The request contains the text as typed, which preserves its numbers.
    JSON.parse(typed);
    return {typed, json: typed};
  }

  /**
   * Makes a merged submission the base. The text lacks what other agents wrote, so the stored value cannot be its base.
   * @param {Submission} submission
   * @param {string | undefined} base the hub's name for the submitted value
   */
  advance({typed, json}, base) {
    const text = this.element.value;
    this.element.defaultValue = typed;
    if (this.element.value !== text) this.element.value = text;
    Object.assign(this.state, {base: base ?? "", baseValue: json});
  }

  /**
   * Whether the user has left the text alone since a submission.
   * @param {Submission} submission
   */
  isUnchangedSince({typed}) { return this.element.value === typed; }
}
