// Modal dialogs. They are outside the view, so live updates do not affect them.
import {forgetUnansweredWrite} from "./api.js";
import {button, iconButton} from "./components.js";
import {h} from "./dom.js";

export function isDialogOpen() { return document.querySelector("dialog[open]") !== null; }

/**
 * Opens a dialog. It is removed from the document when it closes.
 * @param {string} title
 * @param {Child} body
 * @param {object} settings
 * @param {HTMLButtonElement} [settings.confirm] the submit button
 * @param {(event: Event) => void} [settings.submit]
 * @param {string} [settings.dismiss] the label of the button that closes the dialog
 * @param {boolean} [settings.isWide]
 */
export function openDialog(title, body, settings) {
  const {confirm, submit, dismiss = "Cancel", isWide = false} = settings;
  const close = () => dialog.close();
  const header = h("div", {class: "dialog-header"}, h("h2", {}, title), iconButton("close", "Close", close));
  const dismissButton = button(dismiss, () => dialog.close("dismissed"));
  const footer = h("div", {class: "dialog-footer"}, dismissButton, confirm);
  const error = h("p", {class: "dialog-error", role: "alert"});
  const form = h("form", {submit}, header, h("div", {class: "dialog-body"}, body), error, footer);
  form.addEventListener("submit", (event) => event.preventDefault());
  const dialog = h("dialog", {"aria-label": title, class: isWide ? "wide" : null}, form);
  dialog.addEventListener("close", () => {
    dialog.remove();
    if (!isDialogOpen()) forgetUnansweredWrite();
  });
  document.body.append(dialog);
  dialog.showModal();
  const firstInput = [...form.querySelectorAll("input")].find(({type}) => type === "text");
  (firstInput ?? dismissButton).focus();
  return dialog;
}

/**
 * Asks for confirmation before a destructive action.
 * @param {Context} context
 * @param {{title: string, body: Child, confirm: string, dismiss: string}} text
 * @param {(author: string) => Promise<any>} work
 */
export function confirmAction(context, {title, body, confirm, dismiss}, work) {
  const submit = context.action(async (author) => {
    await work(author);
    dialog.close();
  });
  const dialog = openDialog(title, body, {confirm: h("button", {class: "danger"}, confirm), submit, dismiss});
}
