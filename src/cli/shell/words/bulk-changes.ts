/**
 * Implements the `retry`, `purge`, `cancel` and `move` commands. The server counts the matching
 * events, the user confirms that number, and a task on the server applies the change. The task
 * continues if the shell exits.
 */
import type { TaskResponse } from "../responses.ts";
import type { ParsedArguments, BuiltinAction } from "../arguments.ts";
import { printJsonOrSentence, formatOptional } from "../columns.ts";
import { ServerError, usageError } from "../failures.ts";
import {
  countWithNoun,
  formatGroupedCount,
  absoluteAndRelativeTime,
  humanDuration,
  timeText,
} from "../human-readable.ts";
import { CommandContext } from "../session.ts";
import { pollUntilComplete } from "../waiting.ts";
import { eventFilterFromArguments } from "./filter.ts";
import type { EventFilter } from "./filter.ts";
import { tasksApiPath } from "./tasks.ts";

const STOP_MS_MAX = 2000;
const IDS_SHOWN = 3;

const wording = {
  retry: { noun: "dead letter", will: "will be delivered again", did: "Retried" },
  purge: { noun: "dead letter", will: "will be deleted", did: "Deleted" },
  cancel: { noun: "event", will: "will be cancelled", did: "Cancelled" },
  move: { noun: "event", will: "will be moved", did: "Moved" },
} as const;

type TaskAction = keyof typeof wording;

interface TaskRequest {
  readonly action: TaskAction;
  readonly filter: EventFilter;
  readonly at: number | undefined;
  readonly delayMs: number | undefined;
  readonly perSecond: number | undefined;
  readonly limit: number | undefined;
  readonly asOf?: number;
}

export const retry: BuiltinAction = (run, given) => change(run, given, "retry");
export const purge: BuiltinAction = (run, given) => change(run, given, "purge");
export const cancel: BuiltinAction = (run, given) => change(run, given, "cancel");
export const move: BuiltinAction = (run, given) => change(run, given, "move");

async function change(
  run: CommandContext,
  given: ParsedArguments,
  action: TaskAction,
): Promise<void> {
  let request = requestOf(given, action);
  if (given.has("count") || !run.skipsConfirmation) {
    const count = await dryRun(run, request);
    if (given.has("count") || count.matched === 0) {
      const { noun } = wording[action];
      return printJsonOrSentence(
        run,
        count,
        `${countWithNoun(count.matched, noun)}${idsText(count)}`,
      );
    }
    await run.confirm(confirmationText(run, request, count));
    request = limitToConfirmed(request, count);
  }
  const started = await run.post<TaskResponse>(tasksApiPath, request);
  const stop = `${run.session.commandPrefix}task stop ${started.id}`;
  const isLater = action !== "move" && (request.at ?? request.delayMs) !== undefined;
  if (started.state === "running" && (isLater || request.perSecond !== undefined)) {
    return printJsonOrSentence(run, started, `Task ${started.id}. Stop it with: ${stop}`);
  }
  const task = await waitForTask(run, started).catch((error: unknown) => {
    run.screen.note(`Task ${started.id} is still running. Stop it with: ${stop}`);
    throw error;
  });
  const { noun, did } = wording[action];
  const to =
    action === "move"
      ? formatOptional(task.at, (at) => ` to ${absoluteAndRelativeTime(at, run.zone)}`)
      : "";
  await printJsonOrSentence(run, task, `${did} ${countWithNoun(task.matched, noun)}${to}`);
  checkDone(task);
}

function requestOf(given: ParsedArguments, action: TaskAction): TaskRequest {
  const filter = eventFilterFromArguments(given);
  const at = given.number("at");
  const delayMs = given.number("in");
  if (action === "move" && at === undefined && delayMs === undefined) {
    throw usageError("move needs the new time: at TIME or in DURATION");
  }
  const { topic: _, ...conditions } = filter;
  const isAll = Object.values(conditions).every((value) => value === undefined);
  // Require an explicit `all`, so that an empty id variable in a script cannot select the whole
  // topic.
  if (isAll && !given.has("all") && !given.has("count") && action !== "retry") {
    const which = action === "purge" ? "a group" : "an id";
    throw usageError(
      `Specify which events to ${action}: ${which}, a condition such as prefix TEXT, or all`,
    );
  }
  const perSecond = given.number("rate");
  const limit = given.number("limit");
  return { action, filter, at, delayMs, perSecond, limit };
}

async function dryRun(run: CommandContext, request: TaskRequest): Promise<TaskResponse> {
  const { action, filter, limit } = request;
  // Pass the time only for `move`. For other actions it is the start time, and would delay the dry
  // run.
  const time = action === "move" ? { at: request.at, delayMs: request.delayMs } : {};
  const body = { action, filter, limit, ...time, dryRun: true };
  const started = await run.post<TaskResponse>(tasksApiPath, body);
  const task = await waitForTask(run, started).catch(async (error: unknown) => {
    // Stop the dry run, whose count is no longer needed. If that fails too, it finishes on its own.
    const after = new CommandContext(run.session, AbortSignal.timeout(STOP_MS_MAX));
    await after.post(`${tasksApiPath}/${started.id}/stop`).catch(() => {});
    throw error;
  });
  checkDone(task);
  return task;
}

/**
 * Restricts the request to the events that the user confirmed, excluding those that arrived after
 * the count.
 */
function limitToConfirmed(request: TaskRequest, { createdAt, matched }: TaskResponse): TaskRequest {
  return { ...request, asOf: createdAt, limit: matched };
}

function confirmationText(
  { zone }: CommandContext,
  request: TaskRequest,
  count: TaskResponse,
): string {
  const { action, delayMs, perSecond } = request;
  const { noun, will } = wording[action];
  const at = delayMs === undefined ? request.at : Date.now() + delayMs;
  const when = formatOptional(at, (time) => {
    return action === "move"
      ? ` to ${absoluteAndRelativeTime(time, zone)}`
      : ` from ${timeText(time, zone)} on`;
  });
  const takes = formatOptional(
    perSecond,
    (pace) => `, in about ${humanDuration((count.matched / pace) * 1000)}`,
  );
  return `${countWithNoun(count.matched, noun)}${idsText(count)} ${will}${when}${takes}.`;
}

function idsText({ sample, matched }: TaskResponse): string {
  const ids = sample.slice(0, IDS_SHOWN);
  return ids.length === 0 ? "" : ` (${ids.join(", ")}${matched > ids.length ? ", …" : ""})`;
}

function waitForTask(run: CommandContext, started: TaskResponse): Promise<TaskResponse> {
  if (started.state !== "running") return Promise.resolve(started);
  const ask = (): Promise<TaskResponse> => run.get(`${tasksApiPath}/${started.id}`);
  return pollUntilComplete(run, ask, ({ state, matched, scanned }) => {
    return state === "running"
      ? `${formatGroupedCount(matched)} of ${formatGroupedCount(scanned)} so far`
      : undefined;
  });
}

function checkDone({ id, state, error }: TaskResponse): void {
  if (state === "done") return;
  throw new ServerError(
    error === undefined ? `Task ${id} is ${state}` : `Task ${id} has failed: ${error}`,
  );
}
