// Shows errors above the view, or in the open dialog.
import {Problem} from "./api.js";
import {byId, visible} from "./dom.js";

/** The current error from loading the view, from the event stream, and from the user's last action. */
const errors = {
  load: "",
  stream: "",
  action: ""
};

/**
 * @param {keyof typeof errors} source
 * @param {string} text an empty string clears the error
 */
export function showError(source, text) {
  const alert = [...document.querySelectorAll("dialog[open] .dialog-error")].at(-1);
  if (source === "action" && alert) {
    alert.textContent = visible(text);
    return;
  }
  errors[source] = text;
  const all = visible([...new Set(Object.values(errors).filter(Boolean))].join("\n"));
  const banner = byId("banner");
  banner.hidden = !all;
  if (banner.textContent !== all) banner.textContent = all;
}

/**
 * Explains a failed request, in the hub's own words if the hub responded.
 * @param {unknown} error
 */
export function explainFailure(error) {
  if (error instanceof Problem && error.code) return error.message;
  return "The hub is not responding. The dashboard reconnects automatically. To start the hub, run 'moai-flow open'.";
}
