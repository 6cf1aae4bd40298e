/**
 * Implements the `status` command, which prints current problems and key statistics. It fails if
 * the server is not ready.
 */
import type { LimitReport } from "../../../engine/limits/limits.ts";
import type { ServerStatus } from "../../../protocols/http/server-control.ts";
import type { TopicAnswer } from "../answers.ts";
import { printList, tagsText, textColumn, textIf } from "../columns.ts";
import { Refusal } from "../failures.ts";
import { apiPath } from "../http-link.ts";
import { counted, countText, sizeText, spanText } from "../people-text.ts";
import { safeJson, safeLine } from "../safe-text.ts";
import type { Run } from "../session.ts";
import { pairLines, Table } from "../table.ts";
import { attentionOf } from "./attention.ts";
import type { Findings } from "./attention.ts";
import { limitColumns, readLimits } from "./limits.ts";
import { readGroups, readSchedules, readTopics } from "./lists.ts";
import { readErrors } from "./searches.ts";

const LINES_MAX = 5;
const backlogNames = ["pending", "waiting", "out", "dead"] as const;

type Fact = readonly [name: string, text: string];

export async function status(run: Run): Promise<void> {
  const findings = await readFindings(run);
  const { readiness, server, topics, limits } = findings;
  const attention = attentionOf(findings, Date.now());
  const facts = factsOf(findings).filter(([, text]) => text !== "");
  if (run.format === "json") {
    const events = topics && backlogOf(topics);
    await run.screen.print([safeJson({ ...readiness, attention, events, limits, server })]);
  } else if (run.format === "table") {
    const shown = attention.slice(0, LINES_MAX);
    if (attention.length > shown.length) shown.push(`and ${attention.length - shown.length} more`);
    await run.screen.print([headlineOf(findings, attention.length)], "bold");
    await run.screen.print(shown.map((line) => `  ${safeLine(line)}`));
    await run.screen.print(["", ...pairLines(facts)]);
    await printNearest(run, limits ?? []);
  } else {
    await printList<Fact>(run, {
      pages: [attention.map((line) => ["attention", line]), facts],
      columns: [textColumn("name", ([name]) => name), textColumn("value", ([, text]) => text)],
      empty: "",
    });
  }
  if (!readiness.ready) throw new Refusal("The server is not ready");
}

export function backlogText(topics: readonly TopicAnswer[]): string {
  const sums = Object.entries(backlogOf(topics));
  return sums.map(([name, sum]) => `${countText(sum)} ${name}`).join(", ");
}

function backlogOf(topics: readonly TopicAnswer[]): Record<string, number> {
  const sumOf = (name: (typeof backlogNames)[number]): number => {
    return topics.reduce((sum, topic) => sum + (topic[name] ?? 0), 0);
  };
  return Object.fromEntries(backlogNames.map((name) => [name, sumOf(name)]));
}

async function readFindings(run: Run): Promise<Findings> {
  const { session, signal } = run;
  const asked = { path: "/health/ready", signal, alsoTaken: 503 };
  const readiness = await session.link.json<Findings["readiness"]>(asked);
  const ifTold = <Part>(part: Promise<Part>): Promise<Part | undefined> => {
    return part.catch((error: unknown) => {
      const code = error instanceof Refusal ? error.status : 0;
      if (code === 403 || code === 429 || (code >= 500 && !readiness.ready)) return undefined;
      throw error;
    });
  };
  // Send one request first, so that a wrong password causes one failed login instead of eight.
  const server = await ifTold(run.get<ServerStatus>(apiPath`server`));
  const [topics, groups, schedules, limits, errors, cluster, hooks] = await Promise.all([
    ifTold(readTopics(run)),
    ifTold(readGroups(run)),
    ifTold(readSchedules(run)),
    ifTold(readLimits(run)),
    ifTold(readErrors(run)),
    ifTold(run.get<Pick<Findings, "nodes">>(apiPath`cluster`)),
    ifTold(run.get<Pick<Findings, "webhooks">>(apiPath`webhooks`)),
  ]);
  const nodes = cluster?.nodes;
  const webhooks = hooks?.webhooks;
  return { readiness, server, nodes, webhooks, topics, groups, schedules, limits, errors };
}

/** Prints the limits with the most rejections, followed by those closest to their maximum. */
async function printNearest(run: Run, limits: readonly LimitReport[]): Promise<void> {
  if (limits.length === 0) return;
  const sorted = limits.toSorted(
    (a, b) => b.refused - a.refused || b.used / b.max - a.used / a.max,
  );
  await run.screen.print([""]);
  await new Table(run, limitColumns).add(sorted.slice(0, LINES_MAX));
}

function headlineOf({ groups }: Findings, things: number): string {
  if (things > 0) return `${counted(things, "thing")} ${things === 1 ? "needs" : "need"} attention`;
  return groups === undefined ? "The server is ready" : "All is on time";
}

function factsOf({ server, topics, groups, schedules, limits = [] }: Findings): Fact[] {
  const kinds = Object.entries({ topic: topics, group: groups, schedule: schedules });
  const refusals = limits.reduce((sum, { refused }) => sum + refused, 0);
  const counts = kinds.flatMap(([noun, all]) => (all ? [counted(all.length, noun)] : []));
  return [
    ...(server === undefined ? [] : serverFacts(server)),
    ["events", textIf(topics, backlogText)],
    ["in", counts.join(", ")],
    [
      "limits",
      limits.length === 0
        ? ""
        : `${countText(limits.length)}, with ${counted(refusals, "refusal")}`,
    ],
  ];
}

function serverFacts(server: ServerStatus): Fact[] {
  const { version, node, uptimeMs, disk, memory, eventLoopDelay, connections } = server;
  const free = textIf(disk, ({ freeBytes, totalBytes }) => {
    return `, ${sizeText(freeBytes)} of ${sizeText(totalBytes)} free`;
  });
  const ports = Object.entries(server.addresses).map(([name, address]): Fact => {
    return [name, address + textIf(connections[name], (n) => `, ${counted(n, "connection")}`)];
  });
  return [
    ["server", `CronosDB ${version}, ${node}, up ${spanText(uptimeMs)}`],
    ...ports,
    ["data", server.dataDir + free],
    ["backup", textIf(server.lastBackupAt, (time) => `${spanText(Date.now() - time)} ago`)],
    ["memory", `${sizeText(memory.residentBytes)} of ${sizeText(memory.totalBytes)}`],
    ["delay", `work has waited up to ${spanText(eventLoopDelay.maxMs)} in the last minute`],
    ["settings", tagsText(server.settings)],
  ];
}
