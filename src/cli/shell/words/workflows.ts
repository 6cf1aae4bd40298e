/** Implements the `workflows`, `runs`, `steps`, `workflow` and `signal` commands. */
import type { Page } from "../../../engine/events/page.ts";
import type {
  WorkflowRun,
  WorkflowRunSummary,
  WorkflowStep,
} from "../../../engine/library/workflows-api.ts";
import type { WorkflowResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import {
  countColumn,
  printList,
  printJsonOrSentence,
  textColumn,
  formatOptional,
  timeColumn,
} from "../columns.ts";
import { ServerError, usageError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { fetchPages } from "../fetch-pages.ts";
import { absoluteAndRelativeTime, humanDuration, timeText } from "../human-readable.ts";
import type { ParameterName } from "../parameters.ts";
import { escapeTerminalLine } from "../safe-text.ts";
import type { CommandContext } from "../session.ts";
import { formatNameValueLines } from "../table.ts";
import type { Column } from "../table.ts";
import type { ShellTimeZone } from "../zone.ts";
import { eventFilterFromArguments, filterToQuery } from "./filter.ts";
import { pausedColumn } from "./lists.ts";
import { readPayloadArgument } from "./publish.ts";
import { truncateLongText } from "./show.ts";

const CONFLICT = 409;

const parametersByAction: Readonly<Record<string, readonly ParameterName[]>> = {
  start: ["payload", "file", "in", "at", "priority"],
  cancel: ["no-undo"],
  retry: ["force"],
  fork: ["as", "step"],
};

export async function readWorkflows(run: CommandContext): Promise<readonly WorkflowResponse[]> {
  return (await run.get<{ workflows: WorkflowResponse[] }>(apiPath`workflows`)).workflows;
}

export async function workflows(run: CommandContext): Promise<void> {
  await printList<WorkflowResponse>(run, {
    pages: [await readWorkflows(run)],
    columns: [
      textColumn("workflow", (row) => row.workflow),
      countColumn("running", (row) => row.running),
      countColumn("waiting", (row) => row.waiting),
      countColumn("failed", (row) => row.failed),
      pausedColumn,
    ],
    empty: "No workflows yet. A workflow appears with its first worker or run",
  });
}

export async function runs(run: CommandContext, given: ParsedArguments): Promise<void> {
  const { from: since, to: until, ...tags } = filterToQuery(eventFilterFromArguments(given));
  const filter = {
    ...tags,
    since,
    until,
    state: given.text("runState"),
    version: given.number("version"),
    blocked: given.has("blocked") || undefined,
    order: given.has("newest") ? "newest" : undefined,
  };
  await printList<WorkflowRunSummary>(run, {
    pages: fetchPages(given, (query) => {
      return run.get<Page<WorkflowRunSummary>>(runsPath(given), { ...query, ...filter });
    }),
    columns: [
      textColumn("id", (row) => row.id),
      textColumn("state", (row) => row.state),
      timeColumn("started", (row) => row.createdAt),
      timeColumn("finished", (row) => row.finishedAt),
      textColumn("error", (row) => row.error),
    ],
    empty: "No runs",
  });
}

const stepColumns: readonly Column<WorkflowStep>[] = [
  textColumn("step", (row) => row.name),
  textColumn("kind", (row) => row.kind),
  textColumn("state", (row) => row.state),
  timeColumn("started", (row) => row.startedAt),
  {
    name: "took",
    value: ({ startedAt, finishedAt }) => finishedAt && finishedAt - startedAt,
    shown: ({ startedAt, finishedAt }) =>
      formatOptional(finishedAt, (end) => humanDuration(end - startedAt)),
    isRight: true,
  },
  timeColumn("until", (row) => (row.state === "waiting" ? row.until : undefined)),
  countColumn("failures", (row) => row.failures),
  textColumn("detail", ({ error, result, signal: awaited, signals, child, job }) => {
    if (result !== undefined) return JSON.stringify(result);
    if (job !== undefined) return error ?? `${job.id} of ${job.topic}`;
    return error ?? awaited ?? signals?.join(", ") ?? formatOptional(child, runText);
  }),
];

export async function steps(run: CommandContext, given: ParsedArguments): Promise<void> {
  const found = await run.get<WorkflowRun>(runPath(given));
  if (run.format === "json") return printJsonOrSentence(run, found, "");
  if (run.format === "table") {
    const facts = factsOf(found, run.zone).filter(([, text]) => text !== "");
    await run.screen.print([escapeTerminalLine(`Run ${runText(found)}: ${found.state}`)], "bold");
    await run.screen.print([...formatNameValueLines(facts), ""]);
  }
  return printList(run, { pages: [found.steps], columns: stepColumns, empty: "No steps" });
}

function factsOf(found: WorkflowRun, zone: ShellTimeZone): (readonly [string, string])[] {
  const jsonText = (value: unknown): string => truncateLongText(JSON.stringify(value));
  return [
    ["started", absoluteAndRelativeTime(found.createdAt, zone)],
    ["finished", formatOptional(found.finishedAt, (time) => absoluteAndRelativeTime(time, zone))],
    ["parent", formatOptional(found.parent, runText)],
    ["fork of", found.forkOf ?? ""],
    ["tags", formatOptional(found.meta, jsonText)],
    ["blocked", found.blocked ? "needs a newer worker" : ""],
    ["undoing", formatOptional(found.undoing, (state) => `ends as ${state}`)],
    ["input", jsonText(found.input)],
    ["result", formatOptional(found.result, jsonText)],
    ["error", found.error ?? ""],
    ["stack", found.stack ?? ""],
    ...found.signals.map(({ name, at, data }) => {
      return ["signal", `${name} at ${timeText(at, zone)}: ${jsonText(data)}`] as const;
    }),
  ];
}

export async function workflow(run: CommandContext, given: ParsedArguments): Promise<void> {
  const action = given.required("runAction");
  const name = givenRun(given);
  const misplaced = Object.entries(parametersByAction)
    .flatMap(([other, names]) => (other === action ? [] : names))
    .find((parameter) => given.has(parameter));
  if (misplaced !== undefined) throw usageError(`${action} takes no ${misplaced}`);
  if (action === "start") return start(run, given);
  if (given.tags.size > 0) throw usageError(`${action} takes no tags`);
  if (action === "fork") return fork(run, given);
  const request = { method: "POST", path: `${runPath(given)}/${action}` } as const;
  if (action === "retry") {
    const query = { force: given.has("force") || undefined };
    const answer = await run.request<{ retried: boolean }>({ ...request, query });
    if (!answer.retried) throw new ServerError(`Run ${name} has not failed`, CONFLICT);
    return printJsonOrSentence(run, answer, `Run ${name} continues at the failed step`);
  }
  await run.confirm(`Run ${name} and its children will be cancelled.`);
  const query = given.has("no-undo") ? { undo: false } : {};
  const answer = await run.request<{ cancelled: boolean }>({ ...request, query });
  if (!answer.cancelled)
    throw new ServerError(`Run ${name} does not exist, or has ended`, CONFLICT);
  return printJsonOrSentence(run, answer, `Cancelled run ${name}`);
}

async function start(run: CommandContext, given: ParsedArguments): Promise<void> {
  const name = givenRun(given);
  const body = {
    id: given.required("run"),
    input: await givenJson(run, given),
    at: given.number("at"),
    delayMs: given.number("in"),
    priority: given.number("priority"),
    meta: given.tags.size === 0 ? undefined : Object.fromEntries(given.tags),
  };
  const answer = await run.post<{ started: boolean }>(runsPath(given), body);
  const text = answer.started ? `Started run ${name}` : `Run ${name} exists: nothing was started`;
  await printJsonOrSentence(run, answer, text);
}

async function fork(run: CommandContext, given: ParsedArguments): Promise<void> {
  const id = given.text("as");
  if (id === undefined) throw usageError("fork needs the id of the new run: as ID");
  const body = { id, from: given.text("step") };
  const answer = await run.post<{ forked: boolean }>(`${runPath(given)}/fork`, body);
  const text = answer.forked
    ? `Forked run ${givenRun(given)} as ${id}`
    : `Run ${id} exists: nothing was started`;
  await printJsonOrSentence(run, answer, text);
}

export async function signal(run: CommandContext, given: ParsedArguments): Promise<void> {
  const body = {
    name: given.required("signal"),
    data: await givenJson(run, given),
    id: given.text("id"),
  };
  const answer = await run.post<{ signalled: boolean }>(`${runPath(given)}/signal`, body);
  if (!answer.signalled) throw new ServerError(`Run ${givenRun(given)} has ended`, CONFLICT);
  await printJsonOrSentence(run, answer, `Sent ${body.name} to run ${givenRun(given)}`);
}

async function givenJson(run: CommandContext, given: ParsedArguments): Promise<unknown> {
  const payload = await readPayloadArgument(run, given);
  try {
    return payload && JSON.parse(payload.toString());
  } catch {
    throw usageError(`The payload must be JSON, such as {"plan":"pro"} or '"text"'`);
  }
}

function runsPath(given: ParsedArguments): string {
  return apiPath`workflows/${given.required("workflow")}/runs`;
}

function runPath(given: ParsedArguments): string {
  return apiPath`workflows/${given.required("workflow")}/runs/${given.required("run")}`;
}

function givenRun(given: ParsedArguments): string {
  return runText({ workflow: given.required("workflow"), id: given.required("run") });
}

function runText(ref: Pick<WorkflowRun, "workflow" | "id">): string {
  return `${ref.id} of ${ref.workflow}`;
}
