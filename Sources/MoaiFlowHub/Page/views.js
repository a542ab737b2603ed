// Maps URLs to views.
import {agentView} from "./agent-view.js";
import {conflictsView} from "./conflicts-view.js";
import {historyView} from "./history-view.js";
import {hubView} from "./hub-view.js";
import {keptWriteView} from "./kept-write-view.js";
import {keyView} from "./key-view.js";
import {messagesView} from "./messages-view.js";
import {overviewView} from "./overview-view.js";
import {proposalView} from "./proposal-view.js";
import {questionView} from "./questions.js";
import {runView} from "./run-view.js";
import {runsView} from "./runs-view.js";
import {searchView} from "./search-view.js";
import {stateView} from "./state-view.js";
import {taskView} from "./task-view.js";
import {tasksView} from "./tasks-view.js";
import {votesView} from "./votes-view.js";

/**
 * @param {{name: string, parts: string[]}} route
 * @returns {View}
 */
export function findView({name, parts}) {
  switch (name) {
    case "tasks":
      return ["", "board", "graph"].includes(parts[0] ?? "") ? tasksView : taskView;
    case "runs":
      return parts[0] ? runView : runsView;
    case "state":
      return parts[0] === "key" && parts.length > 1 ? keyView : stateView;
    case "votes":
      return parts[0] ? proposalView : votesView;
    case "questions":
      return parts[0] ? questionView : overviewView;
    case "agents":
      return parts[0] ? agentView : overviewView;
    case "history":
      return historyView;
    case "conflicts":
      return parts[0] ? keptWriteView : conflictsView;
    case "messages":
      return messagesView;
    case "hub":
      return hubView;
    case "search":
      return searchView;
    default:
      return overviewView;
  }
}
