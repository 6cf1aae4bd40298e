/**
 * The changes of events that Redis commands defer to the commit of their transaction. A sliced commit
 * applies its calls together, so each such change must be added here, or later ones would overtake it.
 */
import { finishSteps } from "../../base/steps.ts";
import type { TopicName } from "../../models/events/topic-holds.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { LongCommitError } from "../../shard/sliced-operations.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { LocalPublishes } from "./local-publishes.ts";
import type { QueuedPublish } from "./local-publishes.ts";
import { SlicedCalls } from "./sliced-calls.ts";
import type { SlicedCall } from "./sliced-calls.ts";

interface Dependencies extends ReplacementDraftDependencies {
  readonly mayPause: boolean;
}

export interface DeferredCommandOptions {
  readonly topic?: TopicName;
  /** The delivery whose outcome the call stores. */
  readonly deliveryId?: string;
  readonly heldBytes?: number | undefined;
  /** Returns the commit's error if the call fails. The call itself must not catch errors. */
  readonly mapError?: (error: unknown) => Error;
}

const byTransaction = new WeakMap<InteractiveTransaction, DeferredCommands>();

export class DeferredCommands {
  readonly #transaction: InteractiveTransaction;
  readonly #mayPause: boolean;
  readonly #publishes: LocalPublishes;
  readonly #topics: TopicName[] = [];
  readonly #sliced: SlicedCalls<unknown>;

  static of(deps: Dependencies, transaction: InteractiveTransaction): DeferredCommands {
    let commands = byTransaction.get(transaction);
    if (commands === undefined)
      byTransaction.set(transaction, (commands = new DeferredCommands(deps, transaction)));
    return commands;
  }

  private constructor(deps: Dependencies, transaction: InteractiveTransaction) {
    const { model, clock } = deps;
    this.#transaction = transaction;
    this.#mayPause = deps.mayPause;
    this.#sliced = new SlicedCalls({ model, clock, transaction, topics: () => this.#topics });
    this.#publishes = new LocalPublishes(deps, transaction, (call, heldBytes) =>
      this.add(call, { heldBytes }),
    );
  }

  /** Publishes the event together with its neighbours. */
  publish(publish: QueuedPublish): void {
    this.#publishes.endGroupsAfterOtherWrite();
    this.#publishes.add(publish);
    this.#topics.push([publish.namespaceId, publish.event.topic]);
  }

  add(call: SlicedCall<unknown>, options: DeferredCommandOptions): void {
    const { topic, deliveryId, heldBytes, mapError } = options;
    const sliced = this.#sliced;
    const at = sliced.length;
    this.#transaction.atCommit((tx) => {
      try {
        if (this.#mayPause) sliced.apply(tx, at);
        else finishSteps(call(tx));
      } catch (error) {
        throw mapError === undefined || error instanceof LongCommitError ? error : mapError(error);
      }
    }, heldBytes);
    sliced.add(call, deliveryId);
    this.#transaction.onUndone(() => sliced.removeLast());
    if (topic !== undefined) this.#topics.push(topic);
  }
}
