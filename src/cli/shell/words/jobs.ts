/** Implements the commands that list, show, stop, pause and resume bulk administration tasks. */
import type { JobAnswer } from "../answers.ts";
import type { Arguments } from "../arguments.ts";
import {
  countColumn,
  printList,
  printOutcome,
  tagsText,
  textColumn,
  timeColumn,
} from "../columns.ts";
import { apiPath } from "../http-link.ts";
import { counted, timeText } from "../people-text.ts";
import type { Run } from "../session.ts";
import type { Column } from "../table.ts";
import type { Zone } from "../zone.ts";

const columns: readonly Column<JobAnswer>[] = [
  { name: "job", value: (row) => row.id, isRight: true },
  textColumn("action", (row) => row.action),
  textColumn("topic", (row) => row.filter.topic),
  textColumn("state", (row) => row.state),
  countColumn("changed", (row) => row.matched),
  timeColumn("started", (row) => row.createdAt),
  textColumn("user", (row) => row.user),
  { name: "", shown: (row, zone) => row.error ?? detailsOf(row, zone) },
];

export async function readJobs(run: Run): Promise<readonly JobAnswer[]> {
  return (await run.get<{ jobs: JobAnswer[] }>(apiPath`jobs`)).jobs;
}

export async function jobs(run: Run): Promise<void> {
  await printList(run, { pages: [await readJobs(run)], columns, empty: "No jobs" });
}

export async function job(run: Run, given: Arguments): Promise<void> {
  const [id = 0, action] = [given.number("job"), given.text("action")];
  if (action === undefined) {
    const answer = await run.get<JobAnswer>(apiPath`jobs/${id}`);
    return printList(run, { pages: [[answer]], columns, empty: "" });
  }
  const answer = await run.post<JobAnswer>(apiPath`jobs/${id}/${action}`);
  const changed = counted(answer.matched, answer.action === "delete-keys" ? "key" : "event");
  await printOutcome(run, answer, `Job ${id} is ${answer.state}, and has changed ${changed}`);
}

/** Formats a task's time and filter in the shell's argument syntax. */
function detailsOf({ filter: { topic: _, ...conditions }, at }: JobAnswer, zone: Zone): string {
  const parts = Object.entries({ at, ...conditions }).flatMap(([name, value]) => {
    if (typeof value === "number") return [`${name} ${timeText(value, zone)}`];
    if (typeof value === "string") return [`${name} ${value}`];
    return value === undefined ? [] : [tagsText(value as Record<string, string>)];
  });
  return parts.join(" ");
}
