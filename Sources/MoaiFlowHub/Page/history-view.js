// The History view: all retained log entries, newest first.
import {activityList} from "./activity.js";
import {emptyState, viewHeader} from "./components.js";
import {feedFooter, filterForm, loadFeed} from "./log-controls.js";

/** @type {View} */
export const historyView = {
  title: "History",
  load: (context) => loadFeed(context),
  draw(feed, context) {
    return [
      viewHeader("History"),
      filterForm(context, ["agent", "task", "key", "from", "until"]),
      activityList(feed.entries, context, {canRevert: true}),
      feedFooter(feed, context, emptyState("history", "No activity found")),
    ];
  },
};
