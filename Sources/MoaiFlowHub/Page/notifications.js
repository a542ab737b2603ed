// Browser notifications, and the button that turns them on.
import {showError} from "./banner.js";
import {fill, h, visible} from "./dom.js";
import {truncate} from "./format.js";
import {icon} from "./icons.js";

/** @typedef {{key: string, title: string, body: string, href: string}} Notice */

const enabledKey = "moai-notifications";
/** More simultaneous events than this become one summary. */
const burstLimit = 5;

/** Whether this tab shows the notifications. Only one tab per swarm does. */
let isLeader = false;

function isSupported() { return isSecureContext && "Notification" in window; }

function isEnabled() {
  return isSupported() && Notification.permission === "granted" && localStorage.getItem(enabledKey) === "on";
}

/**
 * Makes this tab show the notifications as soon as no other tab of the swarm does.
 * @param {string} swarm
 */
export function electNotifyingTab(swarm) {
  if (!isSupported()) return;
  void navigator.locks.request(`${enabledKey} ${swarm}`, () => {
    isLeader = true;
    // The browser releases the lock when the tab closes.
    return new Promise(() => {});
  });
}

/** @param {Notice} notice */
function show({title, body, href}) {
  const notification = new Notification(visible(truncate(title, 100)), {body: visible(truncate(body, 300))});
  notification.addEventListener("click", () => {
    window.focus();
    location.hash = href;
    notification.close();
  });
}

/** @param {Notice[]} notices */
export function notify(notices) {
  if (!isLeader || !isEnabled()) return;
  const summary = {key: "", title: `${notices.length} items need your attention`, body: "", href: "#/overview"};
  try {
    for (const notice of notices.length > burstLimit ? [summary] : notices) show(notice);
  } catch {
    // Mobile browsers grant the permission, but allow notifications only from a service worker.
    localStorage.removeItem(enabledKey);
    showError("action", "This browser cannot show notifications from the dashboard.");
  }
}

async function toggle() {
  showError("action", "");
  if (isEnabled()) {
    localStorage.removeItem(enabledKey);
  } else if (!isSupported()) {
    showError("action", "Notifications need HTTPS or a localhost address, and a browser that supports them.");
  } else if (await Notification.requestPermission() === "granted") {
    localStorage.setItem(enabledKey, "on");
  } else {
    showError("action", "Your browser blocks notifications from the dashboard. Allow them in its site settings.");
  }
}

export function notificationButton() {
  const element = h("button", {click: () => toggle().then(update)});
  const update = () => {
    const label = isEnabled() ? "Turn off notifications" : "Turn on notifications";
    element.title = label;
    element.classList.toggle("active", isEnabled());
    fill(element, icon("bell"), h("span", {class: "label"}, label));
  };
  addEventListener("storage", update);
  update();
  return element;
}
