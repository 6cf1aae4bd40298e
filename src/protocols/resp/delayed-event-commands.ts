/** Keeps due work from overtaking a command on events that waits for a transaction. */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { RunCommand } from "../../models/events/run-data/run-requests.ts";
import type { EventCall } from "../../engine/events/timely-changes.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { ParsedCommand, RespClient } from "./command.ts";
import { parseRunCommand } from "./workflows/parse-run-command.ts";

type Command = Omit<ParsedCommand, "name">;
export type RejectionCheck = (client: RespClient, command: Command) => boolean;

/** The signals that have waited, by their arguments. Only the announced request keeps its time. */
export const announcedSignals = new WeakMap<readonly Buffer[], RunCommand>();

export function roomForEventCommand(
  client: RespClient,
  command: Command,
  willBeRejected: RejectionCheck | undefined,
): Promise<void> | undefined {
  const { session, server } = client;
  const room = session.context.roomForEvents();
  // A client that may not change the topic must not delay it either.
  if (room === undefined || willBeRejected?.(client, command) === true) return room;
  const call = eventCallOf(client, command);
  if (call === undefined) return room;
  const started = room.then(() => nextSlice(session.sliceClock));
  // The connection reports a failure of `room`.
  server.engine.announceEventCall?.(
    session.namespaceName,
    call,
    started.catch(() => {}),
  );
  return room;
}

function eventCallOf(client: RespClient, { spec, args }: Command): EventCall | undefined {
  const topic = String(args[0] ?? "");
  switch (spec.name) {
    case "EVENT.CANCEL":
      return ["cancel", { topic }];
    case "EVENT.RESCHEDULE":
      return ["reschedule", { topic }];
    case "EVENT.PUBLISH":
      return isReplacing(args) ? ["publish", { topic }, { replace: true }] : undefined;
    case "WORKFLOW.SIGNAL": {
      const parse = () => parseRunCommand(client, { name: spec.name, args }, false);
      const signal = announcedSignals.get(args) ?? tryOrUndefined(parse);
      if (signal !== undefined) announcedSignals.set(args, signal);
      return signal && ["signalRun", signal.request];
    }
    case "WORKFLOW.CANCEL":
      return ["cancelRun", { topic: WORKFLOW_TOPIC_PREFIX + topic }];
    case "SCHEDULE.SET":
    case "SCHEDULE.PAUSE":
    case "SCHEDULE.DELETE":
      return ["schedule", { topic }];
    default:
      return undefined;
  }
}

/** Whether EVENT.PUBLISH has REPLACE, which follows the five fixed arguments and any PRIORITY n. */
export function isReplacing(args: readonly Buffer[]): boolean {
  const [first, , third] = args.slice(5).map((word) => word.toString("latin1").toUpperCase());
  return first === "REPLACE" || (first === "PRIORITY" && third === "REPLACE");
}
