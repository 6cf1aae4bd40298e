/** Keeps due work from overtaking a command on events that waits for a transaction. */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { RunCommand } from "../../models/events/run-data/run-requests.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { ParsedCommand, RespClient } from "./command.ts";
import { parseRunCommand } from "./workflows/parse-run-command.ts";

type Command = Omit<ParsedCommand, "name">;
type TopicCall = readonly [
  operation: string,
  request: { readonly topic: string },
  options?: object,
];
export type RejectionCheck = (client: RespClient, command: Command) => boolean;

/** The signals that have waited, by their arguments. Only the announced request keeps its time. */
export const announcedSignals = new WeakMap<readonly Buffer[], RunCommand>();

const runningCommands = new WeakMap<readonly Buffer[], Promise<void>>();

/** If due work has waited for the start of this command, it also waits for its time slices. */
export function keepDueWorkWaiting(
  args: readonly Buffer[],
  done: void | Promise<void>,
): void | Promise<void> {
  if (done !== undefined) runningCommands.set(args, done);
  return done;
}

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
  const topics = server.engine.shards?.topics;
  const ref = tryOrUndefined(() => topicRef(session.namespace.id, call[1].topic));
  if (ref === undefined) return room;
  // The command waits on the shard of its topic, because only that shard can delay the due work.
  if (topics?.isAway(ref) === true) return undefined;
  // Other commands return from the meta shard as new calls, so a signal would lose its time here.
  const shard = client.router?.shards?.links.own ?? META_SHARD;
  if (shard !== META_SHARD && !command.spec.name.startsWith("EVENT.")) return undefined;
  const pause = () => nextSlice(session.sliceClock);
  // The transaction may have locked the topic meanwhile.
  const started = room
    .then(pause)
    .then(() => runningCommands.get(command.args) ?? topics?.afterLocks?.(ref, pause));
  // The connection reports a failure of `room`.
  server.engine.announceEventCall?.(
    session.namespaceName,
    call,
    started.catch(() => {}),
  );
  return room;
}

function eventCallOf(client: RespClient, { spec, args }: Command): TopicCall | undefined {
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
