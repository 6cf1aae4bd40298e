/**
 * Implements the commands of event consumers. Due events are pushed (event-feeds.ts), and any
 * connection can acknowledge them by delivery id.
 *
 *   EVENT.SUBSCRIBE topic [GROUP g] [PARTITION n] [FROM earliest|latest|offset] [CREDITS n]
 *                   [HANDLERS n] [NAME id] [HELD delivery,…]
 *   EVENT.UNSUBSCRIBE name
 *   EVENT.ACK delivery …
 *   EVENT.ACK delivery RESULT text
 *   EVENT.NACK delivery [error] [STACK text] [DELAY ms | FINAL]
 *   EVENT.POSTPONE delivery ms [KEY]
 *   EVENT.EXTEND delivery [ms]
 *
 * Inside MULTI or BEGIN, ACK, NACK and POSTPONE are part of the transaction, which fails if a
 * delivery was revoked before the commit.
 *
 * The error of NACK is free text, so DELAY is an option only as the second-to-last argument. FINAL
 * is an option only as the last argument and in upper case, so that an error message cannot create
 * a dead letter by accident. STACK must be in upper case too, and follow an error.
 */
import { isCronosError } from "../../../base/errors.ts";
import { withoutUndefined } from "../../../base/without-undefined.ts";
import { checkDelay } from "../../../engine/events/check-delay.ts";
import { endDeliveryInTransaction } from "../../../engine/library/deferred-event-operation.ts";
import type { EncodedDeliveryOutcome } from "../../../engine/events/encoded-events.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { ackOutcome } from "../../../engine/events/nack-options.ts";
import { SUBSCRIPTION_CREDITS_MAX } from "../../../engine/events/subscribe-request.ts";
import { nextSlice } from "../../../ports/scheduler.ts";
import type { RespClient } from "../command.ts";
import { ClientEventSubscriptions } from "../event-feeds.ts";
import { errorReplyText, ReplyError, syntaxError, TransactionAbortError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ArgumentReader } from "../argument-reader.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { defineCommands, isKeyword } from "./arguments.ts";
import { writeEvents } from "./events.ts";

/** The deliveries that the slow path ends between two pauses. */
const SLICE_DELIVERIES = 1_000;

export const consumerCommands = defineCommands(
  { group: "event", since: "0.1.0" },
  {
    "EVENT.SUBSCRIBE": {
      consumes: "subscription",
      arity: -2,
      flags: ["pubsub"],
      summary: "Subscribes to due events, which are pushed",
      run: subscribe,
    },
    "EVENT.UNSUBSCRIBE": {
      consumes: "subscription",
      arity: 2,
      flags: ["pubsub"],
      summary: "Ends a subscription",
      run: unsubscribe,
    },
    "EVENT.ACK": {
      changes: "delivery",
      arity: -2,
      flags: ["write"],
      summary: "Acknowledges deliveries",
      run: (client, args, reply) => applyOutcome(client, parseAckArguments(args), reply),
    },
    "EVENT.NACK": {
      changes: "delivery",
      arity: -2,
      flags: ["write"],
      summary: "Rejects a delivery; a single word after the id is the error, even DELAY",
      run: (client, args, reply) => applyOutcome(client, parseNackArguments(args), reply),
    },
    "EVENT.POSTPONE": {
      changes: "delivery",
      arity: -3,
      flags: ["write"],
      summary: "Delivers an event again after a delay in ms, as the same attempt",
      run: postpone,
    },
    "EVENT.EXTEND": {
      arity: -2,
      flags: ["write"],
      summary: "Extends the time to acknowledge, in ms; default: the topic's ack timeout",
      run: extend,
    },
  },
);

async function subscribe(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const words = new ArgumentReader(args);
  const topic = words.text();
  const names = ["GROUP", "PARTITION", "FROM", "CREDITS", "HANDLERS", "NAME", "HELD"];
  const options = words.options(names);
  const { from, ...given } = withoutUndefined({
    group: options.text("GROUP"),
    partition: options.integer("PARTITION"),
    credits: options.integer("CREDITS"),
    handlers: options.integer("HANDLERS"),
    subscriptionId: options.text("NAME"),
    heldIds: options.text("HELD")?.split(",", SUBSCRIPTION_CREDITS_MAX).filter(Boolean),
    from: options.text("FROM"),
  });
  if (given.heldIds && (given.group === undefined || given.subscriptionId === undefined)) {
    throw new ReplyError("ERR HELD needs GROUP and NAME");
  }
  const name = await ClientEventSubscriptions.of(client).open({
    topic,
    batchSize: 1,
    ...given,
    ...(from === undefined ? {} : { from: startOf(from) }),
  });
  reply.text(name);
}

async function unsubscribe(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const isClosed = await ClientEventSubscriptions.of(client).close(new ArgumentReader(args).text());
  reply.integer(isClosed ? 1 : 0);
}

export function parseAckArguments(args: readonly Buffer[]): DeliveryOutcomeRequest {
  if (args.some((arg) => isKeyword(arg, "RESULT"))) {
    const words = new ArgumentReader(args);
    const id = words.text();
    const outcome = ackOutcome({ result: words.options(["RESULT"]).text("RESULT") });
    return { ids: [id], outcome };
  }
  const ids = args.map((id) => id.toString("latin1"));
  return { ids, outcome: { ok: true } };
}

export function parseNackArguments(args: readonly Buffer[]): DeliveryOutcomeRequest {
  const [delivery, ...texts] = args as [Buffer, ...Buffer[]];
  const isFinal = texts.at(-1)?.toString("latin1") === "FINAL";
  if (isFinal) texts.pop();
  const hasDelay = texts.length >= 2 && texts.at(-2)?.toString("latin1").toUpperCase() === "DELAY";
  const delay = hasDelay ? { delayMs: msOf(new ArgumentReader(texts.splice(-2).slice(1))) } : {};
  const hasStack = texts.length >= 3 && texts.at(-2)?.toString("latin1") === "STACK";
  const stack = hasStack ? { stack: new ArgumentReader(texts.splice(-2).slice(1)).text() } : {};
  const error = texts.map((text) => new ArgumentReader([text]).text()).join(" ");
  const id = delivery.toString("latin1");
  return { ids: [id], outcome: { ok: false, error, isFinal, ...delay, ...stack } };
}

function postpone(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const answer = parsePostponeArguments(args, isInTransaction(client));
  return ("postponesKey" in answer.outcome ? applyOutcomeAndWait : applyOutcome)(
    client,
    answer,
    reply,
  );
}

export function parsePostponeArguments(
  args: readonly Buffer[],
  isInside: boolean,
): DeliveryOutcomeRequest {
  const postponesKey = args.length === 3 && isKeyword(args[2] as Buffer, "KEY");
  const words = new ArgumentReader(postponesKey ? args.slice(0, 2) : args);
  const ids = [words.text()];
  const outcome = { ok: false, error: "", delayMs: msOf(words), isPostponed: true } as const;
  if (!postponesKey) return { ids, outcome };
  if (isInside) {
    throw new ReplyError("ERR EVENT.POSTPONE with KEY is not allowed in a transaction");
  }
  return { ids, outcome: { ...outcome, postponesKey } };
}

export function isInTransaction({ session }: RespClient): boolean {
  return session.isAtomic || session.transaction !== undefined;
}

/** Replies with the new acknowledgement deadline, or 0 if the delivery is no longer in progress. */
async function extend(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const words = new ArgumentReader(args);
  const id = words.text();
  const ms = words.remaining === 0 ? undefined : msOf(words);
  const { encoded } = client.server.engine;
  reply.integer((await ignoreNotFound(encoded.extendEncoded(id, ms))) ?? 0);
}

/** A parsed ACK, NACK or POSTPONE: the deliveries and their outcome. */
export interface DeliveryOutcomeRequest {
  readonly ids: readonly string[];
  readonly outcome: EncodedDeliveryOutcome;
}

/**
 * Acks, nacks or postpones deliveries, in the open transaction if any. Replies with the number that
 * were in progress.
 */
function applyOutcome(
  client: RespClient,
  wanted: DeliveryOutcomeRequest,
  reply: ReplyWriter,
): void | Promise<void> {
  const { session } = client;
  if (isInTransaction(client)) return applyOutcomeInTransaction(client, wanted, reply);
  const ids = new Set(wanted.ids);
  const isAtHand = wanted.ids.every((id) => client.server.engine.isOpenDelivery(id));
  if (!isAtHand) return applyOutcomeAndWait(client, wanted, reply);
  // Use session.write(), which does not block the connection: only the reply waits for the disk,
  // while the next commands of a pipeline run and share the same log record.
  session.write((tx) => {
    const events = client.server.engine.eventsIn(tx, globalNamespace.id);
    for (const id of ids) endDeliveryInTransaction(events, id, wanted.outcome);
  });
  return reply.integer(ids.size);
}

/**
 * Acks, nacks or postpones deliveries on the slow path, which handles late and unknown ids, and
 * those of other shards.
 */
async function applyOutcomeAndWait(
  { server }: RespClient,
  { ids, outcome }: DeliveryOutcomeRequest,
  reply: ReplyWriter,
): Promise<void> {
  const { encoded } = server.engine;
  let count = 0;
  for (let at = 0; at < ids.length; at += SLICE_DELIVERIES) {
    if (at > 0) await nextSlice(server.clock);
    const part = ids.slice(at, at + SLICE_DELIVERIES);
    const settled = part.map((id) => ignoreNotFound(encoded.settleEncoded(id, outcome)));
    count += (await Promise.all(settled)).filter((offset) => offset !== undefined).length;
  }
  reply.integer(count);
}

/**
 * Acks, nacks or postpones deliveries in a transaction. The transaction fails if a delivery is no
 * longer in progress, because another consumer may repeat its work.
 */
function applyOutcomeInTransaction(
  client: RespClient,
  { ids, outcome }: DeliveryOutcomeRequest,
  reply: ReplyWriter,
): void {
  const { server, session } = client;
  const end = (tx: Transaction, id: string): void =>
    endDeliveryInTransaction(server.engine.eventsIn(tx, globalNamespace.id), id, outcome);
  if (session.transaction !== undefined) {
    session.transaction.savepoint(() => {
      for (const [at, deliveryId] of ids.entries()) {
        // The whole command counts as one small write toward the transaction's size.
        const options = { deliveryId, mapError: abortError, heldBytes: at === 0 ? undefined : 0 };
        writeEvents(client, options, (tx) => end(tx, deliveryId));
      }
    });
    return reply.queued();
  }
  session.write((tx) => {
    try {
      for (const id of ids) end(tx, id);
    } catch (error) {
      throw abortError(error);
    }
  });
  reply.integer(ids.length);
}

function abortError(error: unknown): Error {
  return new TransactionAbortError(errorReplyText(error));
}

/** Converts the NOT_FOUND error of an unknown delivery to undefined. Rethrows other errors. */
export async function ignoreNotFound<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (isCronosError(error, "NOT_FOUND")) return undefined;
    throw error;
  }
}

/** Parses the last argument as a delay in milliseconds. */
function msOf(words: ArgumentReader): number {
  const ms = words.integer();
  if (words.remaining > 0) throw syntaxError();
  checkDelay("Delay", ms);
  return ms;
}

function startOf(word: string): "earliest" | "latest" | number {
  const lower = word.toLowerCase();
  if (lower === "earliest" || lower === "latest") return lower;
  if (/^\d{1,15}$/.test(word)) return Number(word);
  throw new ReplyError("ERR FROM must be earliest, latest or an offset");
}
