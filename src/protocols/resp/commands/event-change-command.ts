/** Runs a parsed EVENT.CANCEL or EVENT.RESCHEDULE. See "Drafts" in docs/design/scheduler.md. */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { Steps } from "../../../base/steps.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { AtomicEventChange } from "../../../engine/events/atomic-event-change.ts";
import { DuplicatePredictor } from "../../../engine/events/duplicate-prediction.ts";
import { eventsAuditEntry } from "../../../engine/operations/audit-texts.ts";
import type { AuditedEventChange } from "../../../engine/operations/audit-texts.ts";
import { connectionClosedError } from "../../../engine/sessions/call-context.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { commitOrSlice } from "../../../shard/sliced-operations.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { RespClient } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";

type Done = void | Promise<void>;
/** Cancels events, or reschedules them if it has a time. */
type Change = Omit<AuditedEventChange, "count">;

export class EventChangeCommand {
  readonly #client: RespClient;
  readonly #account: RespClient["account"];
  readonly #namespace: { readonly id: number; readonly name: string };
  readonly #change: Change;
  readonly #reply: ReplyWriter;
  readonly #topic: TopicRef;
  readonly #atomic: AtomicEventChange;
  /** Whether the command is outside of transactions and scripts. */
  readonly #isAlone: boolean;

  constructor(client: RespClient, change: Change, reply: ReplyWriter) {
    const { account, server, session } = client;
    const { id, name } = session.namespace;
    const { selector, at } = change;
    this.#client = client;
    this.#account = account;
    this.#namespace = { id, name };
    this.#change = change;
    this.#reply = reply;
    this.#topic = topicRef(id, selector.topic);
    this.#atomic = server.engine.atomicEventChange({ namespaceId: id, selector, at });
    this.#isAlone = session.context.isAutocommit && client.isInForwardedExec !== true;
  }

  run(): Done {
    const { server, session } = this.#client;
    const { transaction } = session;
    const atomic = this.#atomic;
    if (transaction !== undefined) {
      const { selector } = this.#change;
      const topic = [this.#namespace.id, selector.topic] as const;
      DuplicatePredictor.of(transaction).changed({ ...selector, topic: topic.join(" ") });
      server.engine.deferredCommands(transaction).add((tx) => this.#steps(tx), { topic });
      transaction.prepareCommit(atomic);
      return this.#reply.queued();
    }
    if (this.#isAlone && (atomic.isNeeded || this.#isLocked()))
      return this.#runWithPauses().finally(() => atomic.release());
    return this.#apply((tx) => this.#reportWhenDurable(tx, atomic.apply(tx)));
  }

  /** Drafts a large change, or else slices it. Each pause repeats the checks before the command. */
  async #runWithPauses(): Promise<void> {
    const { engine, clients } = this.#client.server;
    const { pause } = clients;
    const attempt = () => this.#attempt();
    if (this.#atomic.isNeeded) await this.#atomic.prepare();
    for (;;) {
      for (let held = pause.holds(true); held !== undefined; held = pause.holds(true)) await held;
      const attempted = engine.shards?.topics.afterLocks?.(this.#topic, attempt) ?? attempt();
      engine.announceEventCall?.(
        this.#namespace.name,
        ["cancel", this.#change.selector],
        attempted,
      );
      const applied = await attempted;
      if (applied !== undefined) return applied.done;
    }
  }

  /** The result is wrapped, because a change in parts must not keep transactions waiting. */
  async #attempt(): Promise<{ readonly done: Done } | undefined> {
    const { server, session } = this.#client;
    const { context } = session;
    const { id, name } = this.#namespace;
    // Always await, because an asynchronous command must not reply before earlier replies are flushed.
    await context.roomForEvents();
    const topic = [id, this.#change.selector.topic] as const;
    const operation = server.engine.slicedEventCall(topic, (tx) => this.#steps(tx));
    return commitOrSlice(() => {
      if (context.isAbandoned) throw connectionClosedError();
      if (context.namespace.id !== id)
        throw new CronosError("NOT_FOUND", `Namespace ${name} was moved or removed`);
      // The slices are discarded, because the topic must not be held during these waits.
      const mustWait = server.clients.pause.holds(true) !== undefined || this.#isLocked();
      return Promise.resolve(mustWait ? undefined : { done: this.#apply(operation) });
    });
  }

  #isLocked(): boolean {
    return this.#client.server.engine.shards?.topics.isLocked?.(this.#topic) === true;
  }

  #apply(operation: (tx: Transaction) => number): Done {
    const { server, session } = this.#client;
    if (!session.isAtomic && server.engine.shards?.topics.isAway(this.#topic) === true)
      return this.#applyInParts();
    try {
      return this.#reply.integer(session.write(operation));
    } catch (error) {
      if (!this.#mayFitInParts(error)) throw error;
      return this.#applyInParts();
    }
  }

  /** Release 0.2.0 accepts a change of any size, except on the meta shard. */
  #mayFitInParts(error: unknown): boolean {
    const shard = this.#client.router?.shards?.links.own ?? META_SHARD;
    if (!this.#isAlone || shard === META_SHARD) return false;
    const freesSpace = this.#change.at === undefined;
    return isCronosError(error, "TOO_LARGE") || (freesSpace && isCronosError(error, "DISK_FULL"));
  }

  async #applyInParts(): Promise<void> {
    const { selector, at } = this.#change;
    const events = this.#client.server.engine.eventsOf(this.#namespace.name);
    const count = await (at === undefined
      ? events.cancel(selector)
      : events.reschedule(selector, at));
    this.#audit(count);
    this.#reply.integer(count);
  }

  *#steps(tx: Transaction): Steps<number> {
    return this.#reportWhenDurable(tx, yield* this.#atomic.steps(tx));
  }

  #reportWhenDurable(tx: Transaction, count: number): number {
    tx.onDurable(() => this.#audit(count));
    return count;
  }

  #audit(count: number): void {
    const entry = eventsAuditEntry({ ...this.#change, count }, this.#account);
    if (entry === false) return;
    const { changes } = this.#client.server.engine.users;
    void changes.record(this.#account, { ...entry, namespace: this.#namespace.name });
  }
}
