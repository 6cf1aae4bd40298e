/**
 * Implements the commands for the progress and results of events. Results are stored by EVENT.ACK,
 * in consumers.ts.
 *
 *   EVENT.PROGRESS delivery text
 *   EVENT.RESULT topic id [BLOCK ms] [UPDATES n]
 */
import {
  maySeePayloads,
  redactResultAndProgress,
} from "../../../engine/operations/payload-permissions.ts";
import type { EventResult } from "../../../models/events/results/event-results.ts";
import { checkAccessAfterWait } from "../access.ts";
import type { RespClient } from "../command.ts";
import { clientUnblockedError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ArgumentReader } from "../argument-reader.ts";
import { defineCommands } from "./arguments.ts";
import { ignoreNotFound } from "./consumers.ts";
import { blockTimeoutMs } from "./take.ts";

export const eventResultCommands = defineCommands(
  { group: "event", since: "0.2.0" },
  {
    "EVENT.PROGRESS": {
      arity: 3,
      flags: ["write"],
      summary: "Stores the progress of a delivery",
      run: reportProgress,
    },
    "EVENT.RESULT": {
      arity: -3,
      flags: ["readonly", "blocking"],
      summary: "Returns the state, result, progress and error of an event; can wait for its end",
      run: readResult,
    },
  },
);

async function reportProgress(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const words = new ArgumentReader(args);
  const events = client.server.engine.eventsOf(client.session.namespace.name);
  const stored = events.reportProgress(words.text(), words.text()).then(() => 1);
  reply.integer((await ignoreNotFound(stored)) ?? 0);
}

async function readResult(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const { server, session } = client;
  const words = new ArgumentReader(args);
  const topic = words.text();
  const id = words.text();
  const options = words.options(["BLOCK", "UPDATES"]);
  const knownUpdates = options.integer("UPDATES");
  // Ignore BLOCK inside a transaction, which must not stay open while it waits for other clients.
  const waitMs = session.transaction === undefined ? blockTimeoutMs(options.integer("BLOCK")) : 0;
  const events = server.engine.eventsOf(session.namespace.name);
  const wait = new AbortController();
  client.cancelWait = (why) => wait.abort(why);
  let found: EventResult | undefined;
  try {
    found = await events.result(topic, id, { waitMs, knownUpdates, signal: wait.signal });
  } catch (error) {
    if (!wait.signal.aborted) throw error;
    if (wait.signal.reason === "error") throw clientUnblockedError();
    found = await events.result(topic, id);
  } finally {
    client.cancelWait = undefined;
  }
  checkAccessAfterWait(client, args);
  if (found === undefined) return reply.null();
  const isShown = maySeePayloads(client.account.access, "result", topic);
  const { state, result, progress, updates, error, stack } = isShown
    ? found
    : redactResultAndProgress(found);
  const fields = { state, result, progress, updates, error };
  return reply.value(stack === undefined ? fields : { ...fields, stack });
}
