/**
 * Implements the commands with which a library declares its schedules and failure policies:
 *
 *   SCHEDULE.SET topic name json         SCHEDULE.LIST [topic]
 *   SCHEDULE.PAUSE topic name            SCHEDULE.RESUME topic name
 *   SCHEDULE.RUN topic name              SCHEDULE.DELETE topic name
 *   EVENT.POLICY topic json
 *
 * Each is one operation of the table, which provides its checks, permissions and audit entry.
 * Schedules are returned as JSON, in the same form as over HTTP.
 */
import { checkShape, objectShape } from "../../../engine/common/shape.ts";
import type { EventsApi, Schedule, ScheduleInput } from "../../../engine/events/events-api.ts";
import { withEventAuditing } from "../../../engine/operations/audited-events.ts";
import { withEventsArgumentChecks } from "../../../engine/operations/event-operations.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";
import { scheduleToJson } from "../../http/event-json.ts";
import { ArgumentReader } from "../argument-reader.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { arityError } from "../reply-error.ts";
import type { ReplyValue, ReplyWriter } from "../reply-writer.ts";
import { parseJson } from "../workflows/workflow-arguments.ts";
import { defineCommands } from "./arguments.ts";
import { eventsOnceDurable } from "./events.ts";

export const scheduleCommands = defineCommands(
  { group: "event", since: "0.3.0", flags: ["write"] },
  {
    "SCHEDULE.SET": {
      arity: 4,
      summary: "Creates or replaces a recurring schedule",
      run: withEvents(setSchedule),
    },
    "SCHEDULE.LIST": {
      arity: -1,
      flags: ["readonly"],
      summary: "Returns the schedules of a topic, or of the namespace",
      run: listSchedules,
    },
    "SCHEDULE.PAUSE": { arity: 3, summary: "Pauses a schedule", run: setPaused(true) },
    "SCHEDULE.RESUME": { arity: 3, summary: "Resumes a schedule", run: setPaused(false) },
    "SCHEDULE.RUN": {
      arity: 3,
      summary: "Publishes one run of a schedule now, and returns its id",
      run: withEvents(async (events, words) => {
        return (await events.runSchedule(words.text(), words.text())).id;
      }),
    },
    "SCHEDULE.DELETE": {
      arity: 3,
      summary: "Deletes a schedule; its events remain",
      run: withEvents(async (events, words) => {
        return Number(await events.deleteSchedule(words.text(), words.text()));
      }),
    },
    "EVENT.POLICY": {
      arity: 3,
      summary: "Sets the retry policy and the dead-letter topic of a topic",
      run: withEvents(async (events, words) => {
        await events.setFailurePolicy(words.text(), readObject(words, "Policy"));
        return undefined;
      }),
    },
  },
);

/** Runs an operation on the namespace's events. The reply is OK if `run` returns nothing. */
function withEvents(
  run: (events: EventsApi, words: ArgumentReader) => Promise<ReplyValue>,
): CommandHandler {
  return async (client, args, reply) => {
    const { account: actor, server, session } = client;
    const { name: namespace } = session.namespace;
    const { changes } = server.engine.users;
    const events = withEventAuditing(server.engine.eventsOf(namespace), {
      changes,
      actor,
      namespace,
    });
    await session.settled();
    const result = await run(withEventsArgumentChecks(events), new ArgumentReader(args));
    if (result === undefined) reply.ok();
    else reply.value(result);
  };
}

function readObject(words: ArgumentReader, field: string): object {
  const value = parseJson(field, words.text());
  checkShape(objectShape, value, field);
  return value as object;
}

async function setSchedule(events: EventsApi, words: ArgumentReader): Promise<string> {
  const address = { topic: words.text(), name: words.text() };
  const input = { ...readObject(words, "Schedule"), ...address } as ScheduleInput;
  return scheduleText(await events.schedule(input));
}

async function listSchedules(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  if (args.length > 1) throw arityError("SCHEDULE.LIST");
  const topic = args.length === 0 ? undefined : new ArgumentReader(args).text();
  const all = await (await eventsOnceDurable(client)).listSchedules(topic);
  reply.value(await mapInSlices(client.server, all, scheduleText));
}

function scheduleText(schedule: Schedule): string {
  return JSON.stringify(scheduleToJson(schedule));
}

function setPaused(isPaused: boolean): CommandHandler {
  return withEvents(async (events, words) => {
    await events.pauseSchedule(words.text(), words.text(), isPaused);
    return undefined;
  });
}
