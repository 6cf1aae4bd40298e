/**
 * Defines the built-in commands, which are single words such as `publish` and `status`. The prompt,
 * the subcommands, help and completion all use this table, so they stay consistent. The table is
 * loaded at every program start, so the implementations in words/ are imported lazily.
 */
import { limitNames } from "../../engine/limits/limit-names.ts";
import type { BuiltinAction } from "./arguments.ts";
import type { ParameterName } from "./parameters.ts";

export interface BuiltinCommand {
  readonly name: string;
  readonly summary: string;
  /**
   * The positional parameters, in order. Optional ones end in "?" and can also be given by keyword.
   */
  readonly places: readonly (ParameterName | `${ParameterName}?`)[];
  /** The keyword parameters, which can be given in any order. */
  readonly clauses: readonly ParameterName[];
  /** Set if the command accepts name=value tags. */
  readonly hasTags?: true;
  /** Set if the command accepts a SELECT statement instead of its arguments. */
  readonly hasQuery?: true;
  /**
   * Set if the command changes events or their delivery, which a shell transaction could not roll
   * back.
   */
  readonly isChange?: true;
  readonly example: string;
  load(): Promise<BuiltinAction>;
}

const content = ["prefix", "text"] as const;
const range = ["from", "to", "next", "last"] as const;
const eventFilters = [...content, "state", ...range] as const;
const deadLetterFilters = ["id", "error", ...content, "from", "to", "last"] as const;
const taskOptions = ["in", "at", "rate", "limit", "count"] as const;

const lists = () => import("./words/lists.ts");
const searches = () => import("./words/searches.ts");
const changes = () => import("./words/bulk-changes.ts");
const tasks = () => import("./words/tasks.ts");
const pauses = () => import("./words/pauses.ts");
const results = () => import("./words/results.ts");
const workflows = () => import("./words/workflows.ts");

export const builtinCommands: readonly BuiltinCommand[] = [
  {
    name: "status",
    summary: "Report anything that needs attention",
    places: [],
    clauses: [],
    example: "status",
    load: async () => (await import("./words/status.ts")).status,
  },
  {
    name: "top",
    summary: "Monitor the lag of consumer groups",
    places: ["topic?"],
    clauses: ["every"],
    example: "top every 5s",
    load: async () => (await import("./words/top.ts")).top,
  },
  {
    name: "topics",
    summary: "List the topics with their backlog",
    places: [],
    clauses: [],
    example: "topics",
    load: async () => (await lists()).topics,
  },
  {
    name: "groups",
    summary: "List consumer groups with their lag",
    places: ["topic?"],
    clauses: [],
    example: "groups emails",
    load: async () => (await lists()).groups,
  },
  {
    name: "group",
    summary: "Show a group's limits and blocked keys",
    places: ["topic", "group"],
    clauses: ["limit"],
    example: "group emails mailer",
    load: async () => (await import("./words/group.ts")).group,
  },
  {
    name: "schedules",
    summary: "List the recurring schedules",
    places: ["topic?"],
    clauses: [],
    example: "schedules emails",
    load: async () => (await lists()).schedules,
  },
  {
    name: "schedule",
    summary: "Create or replace a recurring schedule",
    places: ["topic", "schedule", "cron", "payload?"],
    clauses: ["file", "priority", "jitter", "missed", "overlap"],
    hasTags: true,
    isChange: true,
    example: 'schedule emails digest "0 9 * * 1" {"kind":"weekly"}',
    load: async () => (await import("./words/schedule.ts")).schedule,
  },
  {
    name: "publish",
    summary: "Publish an event, due now or later",
    places: ["topic", "id?", "payload?"],
    clauses: ["in", "at", "file", "priority", "replace"],
    hasTags: true,
    isChange: true,
    example: 'publish emails a1 in 2h region=eu {"to":"ann"}',
    load: async () => (await import("./words/publish.ts")).publish,
  },
  {
    name: "pending",
    summary: "List the events that are not due yet",
    places: ["topic?"],
    clauses: [...content, "from", "to", "next", "limit"],
    hasTags: true,
    example: "pending emails next 1h",
    load: async () => (await searches()).pending,
  },
  {
    name: "find",
    summary: "Search events in any state",
    places: ["topic?"],
    clauses: ["id", ...eventFilters, "group", "order", "limit"],
    hasTags: true,
    example: "find emails text refund region=eu last 2d",
    load: async () => (await searches()).find,
  },
  {
    name: "show",
    summary: "Show an event and its history",
    places: ["topic", "id"],
    clauses: [],
    example: "show emails a1",
    load: async () => (await import("./words/show.ts")).show,
  },
  {
    name: "result",
    summary: "Show or wait for the result of an event",
    places: ["topic", "id"],
    clauses: ["wait"],
    example: "result exports a1 wait 1m",
    load: async () => (await results()).result,
  },
  {
    name: "batch",
    summary: "Show the counts and children of a batch",
    places: ["batch"],
    clauses: ["count", "limit"],
    example: "batch nightly-7",
    load: async () => (await results()).batch,
  },
  {
    name: "timeline",
    summary: "Count events by due time",
    places: ["topic?"],
    clauses: [...range, "bins"],
    example: "timeline emails next 1d bins 24",
    load: async () => (await import("./words/timeline.ts")).timeline,
  },
  {
    name: "watch",
    summary: "Watch a topic or query without consuming",
    places: ["topic"],
    clauses: ["limit"],
    hasQuery: true,
    example: "watch emails",
    load: async () => (await import("./words/watch.ts")).watch,
  },
  {
    name: "promql",
    summary: "Run a PromQL query, now or over a range",
    places: ["query"],
    clauses: ["last", "from", "to", "every"],
    example: "promql sum(rate(http_requests_total[5m])) last 1h every 5m",
    load: async () => (await import("./words/promql.ts")).promql,
  },
  {
    name: "dead",
    summary: "List dead letters or count them by error",
    places: ["topic?", "group?"],
    clauses: ["by", ...deadLetterFilters, "order", "limit"],
    hasTags: true,
    example: "dead emails by error",
    load: async () => (await searches()).dead,
  },
  {
    name: "retry",
    summary: "Deliver dead letters again",
    places: ["topic", "group?"],
    clauses: [...deadLetterFilters, "all", ...taskOptions],
    hasTags: true,
    isChange: true,
    example: 'retry emails mailer error "*SMTP*" at 18:00 rate 10/s',
    load: async () => (await changes()).retry,
  },
  {
    name: "purge",
    summary: "Delete dead letters",
    places: ["topic", "group?"],
    clauses: [...deadLetterFilters, "all", ...taskOptions],
    hasTags: true,
    isChange: true,
    example: "purge emails to 7d ago",
    load: async () => (await changes()).purge,
  },
  {
    name: "cancel",
    summary: "Cancel unfinished events",
    places: ["topic", "id?"],
    clauses: [...eventFilters, "all", ...taskOptions],
    hasTags: true,
    isChange: true,
    example: "cancel emails prefix welcome-",
    load: async () => (await changes()).cancel,
  },
  {
    name: "move",
    summary: "Change the due time of events",
    places: ["topic", "id?"],
    clauses: [...eventFilters, "all", ...taskOptions],
    hasTags: true,
    isChange: true,
    example: "move emails region=eu at tomorrow 9:00",
    load: async () => (await changes()).move,
  },
  {
    name: "tasks",
    summary: "List tasks: retry, purge, cancel, move",
    places: [],
    clauses: [],
    example: "tasks",
    load: async () => (await tasks()).tasks,
  },
  {
    name: "task",
    summary: "Show, stop, pause or resume a task",
    places: ["action?", "task"],
    clauses: [],
    example: "task stop 7",
    load: async () => (await tasks()).task,
  },
  {
    name: "workflows",
    summary: "List the workflows",
    places: [],
    clauses: [],
    example: "workflows",
    load: async () => (await workflows()).workflows,
  },
  {
    name: "runs",
    summary: "List the runs of a workflow",
    places: ["workflow", "runState?"],
    clauses: ["newest", "blocked", "version", "from", "to", "last", "limit"],
    hasTags: true,
    example: "runs trial failed",
    load: async () => (await workflows()).runs,
  },
  {
    name: "steps",
    summary: "Show a workflow run and its steps",
    places: ["workflow", "run"],
    clauses: [],
    example: "steps trial ann",
    load: async () => (await workflows()).steps,
  },
  {
    name: "workflow",
    summary: "Start, cancel, retry or fork a run",
    places: ["runAction", "workflow", "run", "payload?"],
    clauses: ["file", "in", "at", "priority", "no-undo", "force", "as", "step"],
    hasTags: true,
    isChange: true,
    example: 'workflow start trial ann {"user":"ann"}',
    load: async () => (await workflows()).workflow,
  },
  {
    name: "signal",
    summary: "Send a signal to a workflow run",
    places: ["workflow", "run", "signal", "payload?"],
    clauses: ["file", "id"],
    isChange: true,
    example: 'signal trial ann paid {"plan":"pro"}',
    load: async () => (await workflows()).signal,
  },
  {
    name: "pause",
    summary: "Pause a topic, a group or a schedule",
    places: ["topic", "group?"],
    clauses: ["schedule"],
    isChange: true,
    example: "pause emails mailer",
    load: async () => (await pauses()).pause,
  },
  {
    name: "resume",
    summary: "Resume a topic, a group or a schedule",
    places: ["topic", "group?"],
    clauses: ["schedule"],
    isChange: true,
    example: "resume emails mailer",
    load: async () => (await pauses()).resume,
  },
  {
    name: "limits",
    summary: "List, set or remove limits and quotas",
    places: ["change?", "kind?", "name?"],
    clauses: limitNames,
    example: "limits set namespace team1 requestsPerSecond 100 storageBytes 10GB",
    load: async () => (await import("./words/limits.ts")).limits,
  },
  {
    name: "reload",
    summary: "Reload the server's settings",
    places: [],
    clauses: [],
    example: "reload",
    load: async () => (await import("./words/reload.ts")).reload,
  },
  {
    name: "jobs",
    summary: "Former name of tasks",
    places: [],
    clauses: [],
    example: "jobs",
    load: async () => (await tasks()).jobs,
  },
  {
    name: "job",
    summary: "Former name of task",
    places: ["action?", "task"],
    clauses: [],
    example: "job stop 7",
    load: async () => (await tasks()).job,
  },
];

export function findBuiltinCommand(name: string): BuiltinCommand | undefined {
  return builtinCommands.find((word) => word.name === name);
}
