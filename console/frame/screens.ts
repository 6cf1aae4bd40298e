/** Lists the screens with their route names, menu sections and required permissions. */
import type { FunctionComponent } from "preact";
import { taskOperations } from "../api/tasks.ts";
import { DeadLetters } from "../pages/dead-letters/dead-letters.tsx";
import { Documents } from "../pages/documents/documents.tsx";
import { EventPage } from "../pages/events/event.tsx";
import { EventSearchPage } from "../pages/events/search.tsx";
import { GroupPage } from "../pages/groups/group.tsx";
import { Groups } from "../pages/groups/groups.tsx";
import { Batches, BatchPage } from "../pages/jobs/batches.tsx";
import { Jobs } from "../pages/jobs/jobs.tsx";
import { Keys } from "../pages/keys/keys.tsx";
import { Maps } from "../pages/keys/maps.tsx";
import { Overview } from "../pages/overview/overview.tsx";
import { Schedules } from "../pages/schedules/schedules.tsx";
import { Activity } from "../pages/server/activity.tsx";
import { Nodes } from "../pages/server/nodes.tsx";
import { Queries } from "../pages/server/queries.tsx";
import { TopicPage } from "../pages/topics/topic.tsx";
import { Topics } from "../pages/topics/topics.tsx";
import { Users } from "../pages/users/users.tsx";
import { RunPage } from "../pages/workflows/run.tsx";
import { WorkflowPage } from "../pages/workflows/workflow.tsx";
import { Workflows } from "../pages/workflows/workflows.tsx";
import { AlertRules } from "../pages/series/alert-rules.tsx";
import { lazy } from "../parts/lazy.tsx";
import { hasPermission, mayRunCommand, hasSeriesAccess } from "../state/session.ts";

export interface Screen {
  readonly title: string;
  readonly Page: FunctionComponent;
  /** The menu section that the screen appears in. */
  readonly section: "" | "Events" | "Work" | "Data" | "Server";
  /** The key that opens the screen when pressed after "g". */
  readonly key: string;
  readonly isAllowed: () => boolean;
}

/** This page is loaded lazily, because its editor is larger than the rest of the console. */
const SeriesPage = lazy(async () => (await import("../pages/series/series.tsx")).SeriesPage);

const screen = (
  section: Screen["section"],
  [key, title, Page]: [string, string, FunctionComponent],
  isAllowed: () => boolean,
): Screen => ({ section, key, title, Page, isAllowed });

export const screens: ReadonlyMap<string, Screen> = new Map([
  ["overview", screen("", ["o", "Overview", Overview], () => hasPermission("listTopics"))],
  ["topics", screen("Events", ["t", "Topics", Topics], () => hasPermission("listTopics"))],
  ["groups", screen("Events", ["g", "Groups", Groups], () => hasPermission("listGroups"))],
  [
    "dead-letters",
    screen("Events", ["d", "Dead letters", DeadLetters], () =>
      hasPermission("listDeadLetterErrors"),
    ),
  ],
  [
    "schedules",
    screen("Events", ["s", "Schedules", Schedules], () => hasPermission("listSchedules")),
  ],
  ["jobs", screen("Work", ["j", "Jobs", Jobs], () => hasPermission("searchEvents"))],
  ["batches", screen("Work", ["h", "Batches", Batches], () => hasPermission("listBatches"))],
  [
    "workflows",
    screen("Work", ["w", "Workflows", Workflows], () => hasPermission("listWorkflowRuns")),
  ],
  ["series", screen("Data", ["i", "Time series", SeriesPage], () => hasSeriesAccess("read"))],
  ["alerts", screen("Data", ["l", "Alerts", AlertRules], () => hasSeriesAccess("read"))],
  ["keys", screen("Data", ["k", "Keys", Keys], () => hasPermission("listKeys"))],
  ["maps", screen("Data", ["m", "Maps", Maps], () => mayRunCommand("zgetrange"))],
  ["documents", screen("Data", ["b", "Documents", Documents], () => hasPermission("listBuckets"))],
  [
    "activity",
    screen(
      "Server",
      ["a", "Activity", Activity],
      () => hasPermission(taskOperations.list) || hasPermission("listChanges"),
    ),
  ],
  ["queries", screen("Server", ["q", "Queries", Queries], () => hasPermission("listQueries"))],
  [
    "users",
    screen(
      "Server",
      ["u", "Users", Users],
      () => mayRunCommand("acl|list") || hasSeriesAccess("admin"),
    ),
  ],
  ["nodes", screen("Server", ["n", "Nodes", Nodes], () => hasPermission("getServer"))],
]);

/** The pages that have no menu item, each with the menu item to highlight while it is open. */
export const detailPages: ReadonlyMap<string, readonly [FunctionComponent, string]> = new Map([
  ["topic", [TopicPage, "topics"]],
  ["event", [EventPage, "topics"]],
  ["search", [EventSearchPage, "topics"]],
  ["group", [GroupPage, "groups"]],
  ["batch", [BatchPage, "batches"]],
  ["workflow", [WorkflowPage, "workflows"]],
  ["run", [RunPage, "workflows"]],
]);

export function allowedScreens(): [string, Screen][] {
  return [...screens].filter(([, { isAllowed }]) => isAllowed());
}
