/** Keeps due work from overtaking a command on events that waits for a transaction. */
import type { EventCall } from "../../engine/events/timely-changes.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { ParsedCommand, RespClient } from "./command.ts";

type Command = Omit<ParsedCommand, "name">;
export type RejectionCheck = (client: RespClient, command: Command) => boolean;

export function roomForEventCommand(
  client: RespClient,
  command: Command,
  willBeRejected: RejectionCheck | undefined,
): Promise<void> | undefined {
  const { session, server } = client;
  const room = session.context.roomForEvents();
  const call = room && eventCallOf(command);
  if (room === undefined || call === undefined) return room;
  // A client that may not change the topic must not delay it either.
  if (willBeRejected?.(client, command) === true) return room;
  const started = room.then(() => nextSlice(session.sliceClock));
  // The connection reports a failure of `room`.
  server.engine.announceEventCall?.(
    session.namespaceName,
    call,
    started.catch(() => {}),
  );
  return room;
}

function eventCallOf({ spec, args }: Command): EventCall | undefined {
  const [topic = "", id, name] = args.slice(0, 3).map(String);
  switch (spec.name) {
    case "EVENT.CANCEL":
      return ["cancel", { topic }];
    case "EVENT.RESCHEDULE":
      return ["reschedule", { topic }];
    case "EVENT.PUBLISH":
      return isReplacing(args) ? ["publish", { topic }, { replace: true }] : undefined;
    case "WORKFLOW.SIGNAL":
      return ["signalRun", { topic: WORKFLOW_TOPIC_PREFIX + topic, id, name }];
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
