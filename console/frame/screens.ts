/** Lists the screens with their route names, menu sections and required permissions. */
import type { FunctionComponent } from "preact";
import { taskOperations } from "../api/tasks.ts";
import { DeadLetters } from "../pages/dead-letters/dead-letters.tsx";
import { Documents } from "../pages/documents/documents.tsx";
import { EventPage } from "../pages/events/event.tsx";
import { Search } from "../pages/events/search.tsx";
import { GroupPage } from "../pages/groups/group.tsx";
import { Groups } from "../pages/groups/groups.tsx";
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
import { lazy } from "../parts/lazy.tsx";
import { may, mayRun, maySeries } from "../state/session.ts";

export interface Screen {
  readonly title: string;
  readonly Page: FunctionComponent;
  /** The menu section that the screen appears in. */
  readonly section: "" | "Events" | "Data" | "Server";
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
  ["overview", screen("", ["o", "Overview", Overview], () => may("listTopics"))],
  ["topics", screen("Events", ["t", "Topics", Topics], () => may("listTopics"))],
  ["groups", screen("Events", ["g", "Groups", Groups], () => may("listGroups"))],
  [
    "dead-letters",
    screen("Events", ["d", "Dead letters", DeadLetters], () => may("listDeadLetterErrors")),
  ],
  ["schedules", screen("Events", ["s", "Schedules", Schedules], () => may("listSchedules"))],
  ["workflows", screen("Events", ["w", "Workflows", Workflows], () => may("listWorkflowRuns"))],
  ["series", screen("Data", ["i", "Time series", SeriesPage], () => maySeries("read"))],
  ["keys", screen("Data", ["k", "Keys", Keys], () => may("listKeys"))],
  ["maps", screen("Data", ["m", "Maps", Maps], () => mayRun("zgetrange"))],
  ["documents", screen("Data", ["b", "Documents", Documents], () => may("listBuckets"))],
  [
    "activity",
    screen(
      "Server",
      ["a", "Activity", Activity],
      () => may(taskOperations.list) || may("listChanges"),
    ),
  ],
  ["queries", screen("Server", ["q", "Queries", Queries], () => may("listQueries"))],
  [
    "users",
    screen("Server", ["u", "Users", Users], () => mayRun("acl|list") || maySeries("admin")),
  ],
  ["nodes", screen("Server", ["n", "Nodes", Nodes], () => may("getServer"))],
]);

/** The pages that have no menu item, each with the menu item to highlight while it is open. */
export const innerPages: ReadonlyMap<string, readonly [FunctionComponent, string]> = new Map([
  ["topic", [TopicPage, "topics"]],
  ["event", [EventPage, "topics"]],
  ["search", [Search, "topics"]],
  ["group", [GroupPage, "groups"]],
  ["workflow", [WorkflowPage, "workflows"]],
  ["run", [RunPage, "workflows"]],
]);

export function allowedScreens(): [string, Screen][] {
  return [...screens].filter(([, { isAllowed }]) => isAllowed());
}
