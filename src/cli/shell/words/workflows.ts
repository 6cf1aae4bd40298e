/** Implements the `workflows`, `runs`, `steps`, `workflow` and `signal` commands. */
import type { Page } from "../../../engine/events/page.ts";
import type {
  WorkflowRun,
  WorkflowRunSummary,
  WorkflowStep,
} from "../../../engine/library/workflows-api.ts";
import type { WorkflowAnswer } from "../answers.ts";
import type { Arguments } from "../arguments.ts";
import {
  countColumn,
  printList,
  printOutcome,
  textColumn,
  textIf,
  timeColumn,
} from "../columns.ts";
import { Refusal, wrongUse } from "../failures.ts";
import { apiPath } from "../http-link.ts";
import { pagesOf } from "../pages-of.ts";
import { momentText, spanText, timeText } from "../people-text.ts";
import { safeLine } from "../safe-text.ts";
import type { Run } from "../session.ts";
import { pairLines } from "../table.ts";
import type { Column } from "../table.ts";
import type { Zone } from "../zone.ts";
import { pausedColumn } from "./lists.ts";
import { givenPayload } from "./publish.ts";
import { shortened } from "./show.ts";

const CONFLICT = 409;

export async function readWorkflows(run: Run): Promise<readonly WorkflowAnswer[]> {
  return (await run.get<{ workflows: WorkflowAnswer[] }>(apiPath`workflows`)).workflows;
}

export async function workflows(run: Run): Promise<void> {
  await printList<WorkflowAnswer>(run, {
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

export async function runs(run: Run, given: Arguments): Promise<void> {
  const state = given.text("runState");
  await printList<WorkflowRunSummary>(run, {
    pages: pagesOf(given, (query) => {
      return run.get<Page<WorkflowRunSummary>>(runsPath(given), { ...query, state });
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
    shown: ({ startedAt, finishedAt }) => textIf(finishedAt, (end) => spanText(end - startedAt)),
    isRight: true,
  },
  timeColumn("until", (row) => (row.state === "waiting" ? row.until : undefined)),
  countColumn("failures", (row) => row.failures),
  textColumn("detail", ({ error, result, signal: awaited, child }) => {
    if (result !== undefined) return JSON.stringify(result);
    return error ?? awaited ?? textIf(child, runText);
  }),
];

export async function steps(run: Run, given: Arguments): Promise<void> {
  const found = await run.get<WorkflowRun>(runPath(given));
  if (run.format === "json") return printOutcome(run, found, "");
  if (run.format === "table") {
    const facts = factsOf(found, run.zone).filter(([, text]) => text !== "");
    await run.screen.print([safeLine(`Run ${runText(found)}: ${found.state}`)], "bold");
    await run.screen.print([...pairLines(facts), ""]);
  }
  return printList(run, { pages: [found.steps], columns: stepColumns, empty: "No steps" });
}

function factsOf(found: WorkflowRun, zone: Zone): (readonly [string, string])[] {
  const jsonText = (value: unknown): string => shortened(JSON.stringify(value));
  return [
    ["started", momentText(found.createdAt, zone)],
    ["finished", textIf(found.finishedAt, (time) => momentText(time, zone))],
    ["parent", textIf(found.parent, runText)],
    ["input", jsonText(found.input)],
    ["result", textIf(found.result, jsonText)],
    ["error", found.error ?? ""],
    ["stack", found.stack ?? ""],
    ...found.signals.map(({ name, at, data }) => {
      return ["signal", `${name} at ${timeText(at, zone)}: ${jsonText(data)}`] as const;
    }),
  ];
}

export async function workflow(run: Run, given: Arguments): Promise<void> {
  const action = given.needed("runAction");
  const name = givenRun(given);
  if (action === "start") return start(run, given);
  if (given.has("payload") || given.has("file")) throw wrongUse(`${action} takes no payload`);
  if (action === "retry") {
    const answer = await run.post<{ retried: boolean }>(`${runPath(given)}/retry`);
    if (!answer.retried) throw new Refusal(`Run ${name} has not failed`, CONFLICT);
    return printOutcome(run, answer, `Run ${name} continues at the failed step`);
  }
  await run.confirm(`Run ${name} and its children will be cancelled.`);
  const answer = await run.post<{ cancelled: boolean }>(`${runPath(given)}/cancel`);
  if (!answer.cancelled) throw new Refusal(`Run ${name} does not exist, or has ended`, CONFLICT);
  return printOutcome(run, answer, `Cancelled run ${name}`);
}

async function start(run: Run, given: Arguments): Promise<void> {
  const name = givenRun(given);
  const body = { id: given.needed("run"), input: await givenJson(run, given) };
  const answer = await run.post<{ started: boolean }>(runsPath(given), body);
  const text = answer.started ? `Started run ${name}` : `Run ${name} exists: nothing was started`;
  await printOutcome(run, answer, text);
}

export async function signal(run: Run, given: Arguments): Promise<void> {
  const body = { name: given.needed("signal"), data: await givenJson(run, given) };
  const answer = await run.post<{ signalled: boolean }>(`${runPath(given)}/signal`, body);
  if (!answer.signalled) throw new Refusal(`Run ${givenRun(given)} has ended`, CONFLICT);
  await printOutcome(run, answer, `Sent ${body.name} to run ${givenRun(given)}`);
}

async function givenJson(run: Run, given: Arguments): Promise<unknown> {
  const payload = await givenPayload(run, given);
  try {
    return payload && JSON.parse(payload.toString());
  } catch {
    throw wrongUse(`The payload must be JSON, such as {"plan":"pro"} or '"text"'`);
  }
}

function runsPath(given: Arguments): string {
  return apiPath`workflows/${given.needed("workflow")}/runs`;
}

function runPath(given: Arguments): string {
  return apiPath`workflows/${given.needed("workflow")}/runs/${given.needed("run")}`;
}

function givenRun(given: Arguments): string {
  return runText({ workflow: given.needed("workflow"), id: given.needed("run") });
}

function runText(ref: Pick<WorkflowRun, "workflow" | "id">): string {
  return `${ref.id} of ${ref.workflow}`;
}
