/**
 * Implements the commands that publish, change and read events, so that any Redis client can use
 * the scheduler. The consumer commands are in consumers.ts.
 *
 *   EVENT.PUBLISH topic id AT ms|IN ms payload [PRIORITY n]
 *                 [REPLACE [UNLESS-RUNNING] [MAXWAIT ms] [KEEPTIME]] [META key value …]
 *   EVENT.CANCEL topic (id … | id UNLESS-ENDED | PREFIX text | META key value …)
 *   EVENT.RESCHEDULE topic AT ms|IN ms (id … | PREFIX text | META key value …)
 *   EVENT.PENDING topic [FROM ms] [TO ms] [LIMIT n] [AFTER token]
 *   EVENT.GET topic id            EVENT.STATE topic id
 *   EVENT.REPLAY topic [FROM ms] [TO ms] [OFFSET n] [PARTITION n] [COUNT n]
 *
 * An event is returned as a map of topic, id, at, payload, meta, created_at, partition and offset.
 * Inside BEGIN, writes reply QUEUED and are applied at COMMIT; PUBLISH replies DUPLICATE if the id
 * already exists, and the event is not stored. Inside MULTI, writes run at EXEC. Topics belong to
 * the session's namespace.
 */
import { asOneStep } from "../../../base/steps.ts";
import { withoutUndefined } from "../../../base/without-undefined.ts";
import {
  checkDuplicatePrediction,
  DuplicatePredictor,
} from "../../../engine/events/duplicate-prediction.ts";
import type { DuplicatePrediction } from "../../../engine/events/duplicate-prediction.ts";
import type { JobSelector } from "../../../engine/events/job-selector.ts";
import type { PublishOptions } from "../../../engine/events/publish-api.ts";
import { checkPublishOptions, hasReplaceOption } from "../../../engine/events/publish-options.ts";
import { withEventPermissionChecks } from "../../../engine/operations/guarded-events.ts";
import type {
  EventsApi,
  EventSelector,
  PublishReceipt,
  StoredEvent,
} from "../../../engine/events/events-api.ts";
import type { DeferredCommandOptions } from "../../../engine/library/deferred-commands.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { CommandSpec, RespClient } from "../command.ts";
import { mayJoinGroup } from "../../../engine/events/publish-group.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ArgumentReader } from "../argument-reader.ts";
import { keepDueWorkWaiting } from "../delayed-event-commands.ts";
import { isKeyword } from "./arguments.ts";
import { EventChangeCommand } from "./event-change-command.ts";
import { writeIntegerMapEntry, writeEventReply } from "../write-event.ts";

/** The approximate storage overhead of one event. */
const EVENT_ROWS_BYTES = 256;
const REPLAY_COUNT_DEFAULT = 100;
const REPLAY_COUNT_MAX = 10_000;

/** The read commands see only durable events. */
const reading = { flags: ["readonly"] } as const;
const writing = { flags: ["write"], changes: "topic" } as const;

type Done = void | Promise<void>;

export const eventCommands: readonly CommandSpec[] = [
  command("EVENT.PUBLISH", -6, writing, "Stores an event with a due time", publish),
  command("EVENT.CANCEL", -3, writing, "Cancels unfinished events", cancel),
  command("EVENT.RESCHEDULE", -5, writing, "Reschedules unfinished events", reschedule),
  command("EVENT.PENDING", -2, reading, "Lists events that are not yet due", pending),
  command("EVENT.GET", 3, reading, "Returns the stored event with an id", get),
  command("EVENT.STATE", 3, reading, "Returns the state of an event", state),
  command("EVENT.REPLAY", -2, reading, "Lists stored events by schedule time", replay),
];

// oxlint-disable-next-line max-params -- a row of the table above
function command(
  name: string,
  arity: number,
  kind: Pick<CommandSpec, "flags" | "changes">,
  summary: string,
  handler: CommandSpec["handler"],
): CommandSpec {
  return { name, arity, ...kind, group: "event", since: "0.1.0", summary, handler };
}

export function parsePublishArguments(client: RespClient, args: readonly Buffer[]) {
  const words = new ArgumentReader(args);
  const topic = words.text();
  const id = words.text();
  const at = time(client, words);
  const payload = Buffer.from(words.bytes());
  const priority = words.takeKeyword("PRIORITY") ? words.integer() : 0;
  const replace = words.takeKeyword("REPLACE");
  const options: PublishOptions = replace ? replaceOptions(words) : {};
  const meta = words.takeKeyword("META") ? words.pairs() : undefined;
  if (words.remaining > 0) throw syntaxError();
  const event = { topic, id, at, payload, priority, ...(meta === undefined ? {} : { meta }) };
  // A transaction publishes the event only at COMMIT, so validate it now to report errors early.
  client.server.engine.checkEvent(event);
  return { kind: "publish", event, options } as const;
}

function publish(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): Done {
  const { event, options } = parsePublishArguments(client, args);
  const { engine } = client.server;
  const { topic, id } = event;
  const replace = hasReplaceOption(options.replace);
  const remote = remoteEvents(client, topic);
  if (remote !== undefined) {
    return remote.publish(event, options).then((done) => writePublishReceipt(reply, done, replace));
  }
  const { id: namespaceId } = client.session.namespace;
  const expected = expectedOf(client, { topic, id, namespaceId });
  const { transaction } = client.session;
  const heldBytes = estimateEventBytes(args);
  if (transaction !== undefined && mayJoinGroup(event)) {
    engine
      .deferredCommands(transaction)
      .publish({ namespaceId, event, options, expected, heldBytes });
    return expected === "known" && !replace ? reply.simple("DUPLICATE") : reply.queued();
  }
  const receipt = writeEvents(client, { topic: [namespaceId, topic], heldBytes }, (tx) => {
    const published = engine.eventsIn(tx, namespaceId).publish(event, options);
    if (expected !== undefined && !replace)
      checkDuplicatePrediction(expected, published.duplicate, event);
    return published;
  });
  if (receipt !== undefined) return writePublishReceipt(reply, receipt, replace);
  return expected === "known" && !replace ? reply.simple("DUPLICATE") : reply.queued();
}

/** Runs an operation on events. In a transaction it runs at the commit, and undefined is returned. */
export function writeEvents<T>(
  { server, session }: RespClient,
  options: DeferredCommandOptions,
  operation: (tx: Transaction) => T,
): T | undefined {
  const { transaction } = session;
  if (transaction === undefined) return session.write(operation);
  server.engine.deferredCommands(transaction).add((tx) => asOneStep(() => operation(tx)), options);
  return undefined;
}

function replaceOptions(words: ArgumentReader): PublishOptions {
  const replace = words.takeKeyword("UNLESS-RUNNING") ? "unless-running" : true;
  const maxWait = words.takeKeyword("MAXWAIT") ? { maxWaitMs: words.integer() } : {};
  const options = { replace, ...maxWait, keepTime: words.takeKeyword("KEEPTIME") } as const;
  checkPublishOptions(options);
  return options;
}

/**
 * Returns the namespace's events API if the topic is on another shard and no transaction is open.
 */
export function remoteEvents(
  { server, session }: RespClient,
  topic: string,
): EventsApi | undefined {
  const { shards } = server.engine;
  const isInside = session.isAtomic || session.transaction !== undefined;
  if (shards === undefined || isInside) return undefined;
  const { id, name } = session.namespace;
  return shards.topics.isAway(topicRef(id, topic)) ? server.engine.eventsOf(name) : undefined;
}

export function writePublishReceipt(
  reply: ReplyWriter,
  receipt: PublishReceipt,
  replace: boolean,
): void {
  reply.map(replace ? 5 : 4);
  writeIntegerMapEntry(reply, "partition", receipt.partition);
  writeIntegerMapEntry(reply, "offset", receipt.offset);
  writeIntegerMapEntry(reply, "at", receipt.at);
  writeIntegerMapEntry(reply, "duplicate", receipt.duplicate ? 1 : 0);
  if (!replace) return;
  reply.text("replaced");
  reply.text(receipt.replaced ?? "");
}

/** Estimates the number of bytes that publishing the event writes. */
export function estimateEventBytes(args: readonly Buffer[]): number {
  return args.reduce((bytes, arg) => bytes + arg.length, EVENT_ROWS_BYTES);
}

/** Predicts, inside BEGIN, whether the event id will be a duplicate at COMMIT. */
function expectedOf(
  { server, session }: RespClient,
  event: { readonly topic: string; readonly id: string; readonly namespaceId: number },
): DuplicatePrediction | undefined {
  const { transaction } = session;
  if (transaction === undefined) return undefined;
  const { topic, id, namespaceId } = event;
  const isKnown = server.engine.isKnownEvent(topic, id, namespaceId);
  return DuplicatePredictor.of(transaction).published(`${namespaceId} ${topic}`, id, isKnown);
}

export function parseCancelArguments(args: readonly Buffer[]) {
  const words = new ArgumentReader(args);
  const topic = words.text();
  const selector: JobSelector = cancelsUnlessEnded(args)
    ? { topic, ids: [words.text()], unlessEnded: true }
    : selectorOf(topic, words);
  // Read as one more id, the keyword would not protect the jobs that have ended.
  if (args.length > 3 && selector.ids !== undefined && isKeyword(args.at(-1), "UNLESS-ENDED"))
    throw new ReplyError(`ERR UNLESS-ENDED takes one id: got ${args.length - 2}`);
  return { kind: "cancel", selector } as const;
}

/** Whether EVENT.CANCEL has the form `topic id UNLESS-ENDED`, which a job's handle uses. */
export function cancelsUnlessEnded(args: readonly Buffer[]): boolean {
  return args.length === 3 && isKeyword(args[2], "UNLESS-ENDED") && !isKeyword(args[1], "PREFIX");
}

export function parseRescheduleArguments(client: RespClient, args: readonly Buffer[]) {
  const words = new ArgumentReader(args);
  const topic = words.text();
  const at = time(client, words);
  return { kind: "reschedule", selector: selectorOf(topic, words), at } as const;
}

function cancel(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): Done {
  return keepDueWorkWaiting(
    args,
    new EventChangeCommand(client, parseCancelArguments(args), reply).run(),
  );
}

function reschedule(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): Done {
  const change = parseRescheduleArguments(client, args);
  return keepDueWorkWaiting(args, new EventChangeCommand(client, change, reply).run());
}

async function pending(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const words = new ArgumentReader(args);
  const topic = words.text();
  const options = words.options(["FROM", "TO", "LIMIT", "AFTER"]);
  const given = withoutUndefined({
    from: options.integer("FROM"),
    to: options.integer("TO"),
    limit: options.integer("LIMIT"),
    after: options.text("AFTER"),
  });
  const page = await (await eventsOnceDurable(client)).listPending({ topic, ...given });
  reply.array(2);
  reply.value(page.next);
  reply.array(page.items.length);
  for (const event of page.items) writeEventReply(reply, event);
}

async function get(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): Promise<void> {
  const words = new ArgumentReader(args);
  const events = await eventsOnceDurable(client);
  const event = await events.get(words.text(), words.text());
  if (event === undefined) reply.null();
  else writeEventReply(reply, event);
}

async function state(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const words = new ArgumentReader(args);
  const events = await eventsOnceDurable(client);
  const found = await events.eventState(words.text(), words.text());
  reply.value(found);
}

async function replay(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const words = new ArgumentReader(args);
  const topic = words.text();
  const options = words.options(["FROM", "TO", "OFFSET", "PARTITION", "COUNT"]);
  const count = options.integer("COUNT") ?? REPLAY_COUNT_DEFAULT;
  if (count < 1 || count > REPLAY_COUNT_MAX) {
    throw new ReplyError(`ERR COUNT must be from 1 to ${REPLAY_COUNT_MAX}`);
  }
  const given = withoutUndefined({
    from: options.integer("FROM"),
    to: options.integer("TO"),
    startOffset: options.integer("OFFSET"),
    partition: options.integer("PARTITION"),
  });
  const found: StoredEvent[] = [];
  const events = (await eventsOnceDurable(client)).replay({ topic, count, ...given });
  for await (const event of events) found.push(event);
  reply.array(found.length);
  for (const event of found) writeEventReply(reply, event);
}

/** Waits until the session's writes are durable, for commands that read only durable events. */
export async function eventsOnceDurable(client: RespClient): Promise<EventsApi> {
  const events = eventsOf(client);
  await client.session.settled();
  return events;
}

/** Returns the namespace's events API, which hides the payloads that the user may not see. */
function eventsOf({ server, session, account }: RespClient): EventsApi {
  const { name: namespace } = session.namespace;
  const events = server.engine.eventsOf(namespace);
  return account.access.isUnrestricted
    ? events
    : withEventPermissionChecks(events, { account, namespace });
}

/** Parses `AT ms` or `IN ms`, and returns the absolute time. */
function time(client: RespClient, words: ArgumentReader): number {
  if (words.takeKeyword("AT")) return words.integer();
  if (!words.takeKeyword("IN")) throw syntaxError();
  const delay = words.integer();
  if (delay < 0) throw new ReplyError("ERR IN must be an integer of 0 or more");
  return client.session.now + delay;
}

function selectorOf(topic: string, words: ArgumentReader): EventSelector {
  if (words.remaining === 2 && words.takeKeyword("PREFIX")) return { topic, prefix: words.text() };
  if (words.remaining > 2 && words.takeKeyword("META")) return { topic, meta: words.pairs() };
  const ids: string[] = [];
  while (words.remaining > 0) ids.push(words.text());
  if (ids.length === 0) throw syntaxError();
  return { topic, ids };
}
