/** Implements the commands that list, show, stop, pause and resume bulk administration tasks. */
import type { TaskResponse } from "../responses.ts";
import type { ParsedArguments, BuiltinAction } from "../arguments.ts";
import {
  countColumn,
  printList,
  printJsonOrSentence,
  tagsText,
  textColumn,
  timeColumn,
} from "../columns.ts";
import { apiPath } from "../shell-http-client.ts";
import { countWithNoun, timeText } from "../human-readable.ts";
import type { CommandContext } from "../session.ts";
import type { Column } from "../table.ts";
import type { ShellTimeZone } from "../zone.ts";

/** The former name of /api/v1/tasks. The shell uses it because 0.2.0 servers have no other. */
export const tasksApiPath = apiPath`jobs`;

export const tasks: BuiltinAction = (run) => listTasks(run, "task");
export const task: BuiltinAction = (run, given) => manageTask(run, given, "task");

// `jobs` and `job` are the former names of `tasks` and `task`. They still call the id column "job",
// because scripts read it in CSV output.
export const jobs: BuiltinAction = (run) => listTasks(run, "job");
export const job: BuiltinAction = (run, given) => manageTask(run, given, "job");

function taskColumns(idColumn: string): readonly Column<TaskResponse>[] {
  return [
    { name: idColumn, value: (row) => row.id, isRight: true },
    textColumn("action", (row) => row.action),
    textColumn("topic", (row) => row.filter.topic),
    textColumn("state", (row) => row.state),
    countColumn("changed", (row) => row.matched),
    timeColumn("started", (row) => row.createdAt),
    textColumn("user", (row) => row.user),
    { name: "", shown: (row, zone) => row.error ?? detailsOf(row, zone) },
  ];
}

export async function readTasks(run: CommandContext): Promise<readonly TaskResponse[]> {
  return (await run.get<{ jobs: TaskResponse[] }>(tasksApiPath)).jobs;
}

async function listTasks(run: CommandContext, idColumn: string): Promise<void> {
  const columns = taskColumns(idColumn);
  await printList(run, { pages: [await readTasks(run)], columns, empty: "No tasks" });
}

async function manageTask(
  run: CommandContext,
  given: ParsedArguments,
  idColumn: string,
): Promise<void> {
  const id = given.number("task") ?? 0;
  const action = given.text("action");
  if (action === undefined) {
    const answer = await run.get<TaskResponse>(`${tasksApiPath}/${id}`);
    return printList(run, { pages: [[answer]], columns: taskColumns(idColumn), empty: "" });
  }
  const answer = await run.post<TaskResponse>(`${tasksApiPath}/${id}/${action}`);
  const changed = countWithNoun(answer.matched, answer.action === "delete-keys" ? "key" : "event");
  await printJsonOrSentence(
    run,
    answer,
    `Task ${id} is ${answer.state}, and has changed ${changed}`,
  );
}

/** Formats a task's time and filter in the shell's argument syntax. */
function detailsOf(
  { filter: { topic: _, ...conditions }, at }: TaskResponse,
  zone: ShellTimeZone,
): string {
  const parts = Object.entries({ at, ...conditions }).flatMap(([name, value]) => {
    if (typeof value === "number") return [`${name} ${timeText(value, zone)}`];
    if (typeof value === "string") return [`${name} ${value}`];
    return value === undefined ? [] : [tagsText(value as Record<string, string>)];
  });
  return parts.join(" ");
}
