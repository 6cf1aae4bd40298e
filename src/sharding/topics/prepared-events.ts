/**
 * A transaction's changes of events, on the shard of their topics. The model changes its memory
 * along with its rows, so they cannot be prepared as mutations. Preparing runs and undoes them,
 * to find errors. They are stored as JSON, and run again when the transaction is finished.
 */
import { isBytes } from "../../base/any-realm.ts";
import { isCronosError } from "../../base/errors.ts";
import { textOfNumber } from "../../base/number-text.ts";
import type { Service } from "../../cluster/links.ts";
import { eventsScope } from "../../engine/events/events-scope.ts";
import { applyChange } from "../../engine/library/event-change.ts";
import type { EventChange } from "../../engine/library/event-change.ts";
import { settleDecided } from "../../models/events/deliveries/settle-decided.ts";
import { idOf } from "../../models/events/messages/stored-event.ts";
import { readJson } from "../../models/events/topics/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { processGone, voided } from "../links/own-shard.ts";
import type { Branches } from "../transactions/branches.ts";
import type { Prepared } from "../transactions/prepared.ts";
import { nameOfEvent, namesOfTopic } from "./held-topics.ts";
import type { TopicParts } from "./topic-parts.ts";

const FINISHER = "events";
const endOfTrial = new Error("The changes were only tried");

export type TopicChange = EventChange & { readonly topicId: number };

export interface ChangeCalls {
  /** Adds all changes to the branch of this client of the caller. */
  atCommit(client: number, changes: readonly TopicChange[]): void;
}

export interface PreparingParts extends TopicParts {
  readonly branches: Branches;
  readonly prepared: Pick<Prepared, "finishers">;
}

export function offerChanges(parts: PreparingParts): Service<ChangeCalls> {
  const { links, branches, prepared } = parts;
  prepared.finishers[FINISHER] = (tx, bytes) => finish(tx, parts, decode(bytes));
  return links.offer<ChangeCalls>("event changes", {
    atCommit: (from, client, changes) => {
      const branch = branches.find(from, client);
      const transaction = branch?.session.transaction;
      if (branch === undefined || transaction === undefined) throw voided(processGone);
      for (const change of changes) {
        const ids = idsOf(parts, change);
        if (ids === undefined) branch.hold(...namesOfTopic(change.topicId));
        for (const id of ids ?? []) branch.hold(nameOfEvent(change.topicId, String(id)));
      }
      transaction.atCommit((tx) => commit(tx, parts, changes));
    },
  });
}

/** Undefined: it may concern any event of its topic. */
function idsOf({ model }: TopicParts, change: EventChange): readonly unknown[] | undefined {
  if (change.kind === "publish") return [change.event.id];
  if (change.kind !== "settle") return "selector" in change ? change.selector.ids : undefined;
  const events = model.dispatcher.open.find(change.deliveryId)?.events;
  return events?.map(({ bytes }) => idOf(bytes));
}

function commit(tx: Transaction, { model }: TopicParts, changes: readonly TopicChange[]): void {
  try {
    tx.savepoint(() => {
      for (const change of changes) {
        const topic = model.catalog.byId(change.topicId);
        if (topic?.isWhole !== true) throw voided("its topic was moved or deleted");
        applyChange(eventsScope(model, tx, topic.namespaceId), change);
      }
      if (tx.atFinish !== undefined) throw endOfTrial;
    });
  } catch (error) {
    if (error !== endOfTrial) throw error;
    tx.atFinish?.(FINISHER, encode(changes));
  }
}

function finish(tx: Transaction, parts: TopicParts, changes: readonly TopicChange[]): void {
  const { model, shard, warn } = parts;
  const { onStored } = model;
  for (const change of changes) {
    const topic = model.catalog.byId(change.topicId);
    if (topic === undefined) continue;
    // A quota that was set meanwhile must not refuse it.
    model.onStored = undefined;
    try {
      if (change.kind === "settle") settleDecided(tx, { model, views: shard }, change);
      else applyChange(eventsScope(model, tx, topic.namespaceId), change);
    } catch (error) {
      // Such as a selection that a schedule has made too large. Retrying would never end.
      const isFinal = isCronosError(error, "TOO_LARGE") || isCronosError(error, "INVALID_ARGUMENT");
      if (!isFinal) throw error;
      warn(`A committed transaction could not ${change.kind} in ${topic.name}: ${error.message}`);
    } finally {
      model.onStored = onStored;
    }
  }
}

function encode(changes: readonly TopicChange[]): Buffer {
  const plain = withPayloads(changes, (payload) => {
    const bytes = isBytes(payload) ? Buffer.from(payload) : Buffer.from(textOfNumber(payload));
    return bytes.toString("base64");
  });
  const withBigints = (_: string, each: unknown) => (typeof each === "bigint" ? `${each}` : each);
  return Buffer.from(JSON.stringify(plain, withBigints));
}

function decode(bytes: Buffer): TopicChange[] {
  return withPayloads(readJson(bytes), (payload) => Buffer.from(String(payload), "base64"));
}

type Payload = Extract<EventChange, { kind: "publish" }>["event"]["payload"];

function withPayloads(changes: readonly TopicChange[], convert: (payload: Payload) => Payload) {
  return changes.map((change): TopicChange => {
    if (change.kind !== "publish") return change;
    return { ...change, event: { ...change.event, payload: convert(change.event.payload) } };
  });
}
