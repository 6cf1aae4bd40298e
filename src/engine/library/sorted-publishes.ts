/** A group of publishes among interleaved calls. Their delays begin at the commit. */
import type { Steps } from "../../base/steps.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { DraftedReplacement } from "../events/drafted-replacement.ts";
import { listPublishes, publishListedChunk } from "../events/publish-chunks.ts";
import type { PublishGroup } from "../events/publish-group.ts";
import type { CallGroupDependencies } from "./call-group.ts";

export class SortedPublishes implements CommitPreparation {
  readonly #deps: CallGroupDependencies;
  readonly #group: PublishGroup;
  readonly #replacement: DraftedReplacement;

  constructor(deps: CallGroupDependencies, group: PublishGroup) {
    this.#deps = deps;
    this.#group = group;
    this.#replacement = new DraftedReplacement(deps, group);
  }

  get isNeeded(): boolean {
    if (!this.#replacement.isNeededFor(this.#group.publishes.length)) return false;
    // The draft would wait for the rest of a large batch, which may wait for this commit.
    return this.#deps.model.catalog.find(this.#ref)?.backlog.length === 0;
  }

  prepare(): Promise<void> {
    return this.#replacement.prepare([this.#group.surviving().map(({ event }) => event.id)]);
  }

  release(): void {
    this.#replacement.release();
  }

  *applyAll(tx: Transaction): Steps<void> {
    const { model, isRouted = false } = this.#deps;
    const { namespaceId, topic, options } = this.#group;
    // These throw if the topic is elsewhere.
    if (isRouted) model.catalog.findOpen(this.#ref);
    else model.catalog.findWhole(this.#ref);
    const drafted = yield* this.#replacement.apply(tx);
    for (const publishes of this.#group.chunks()) {
      const expected = listPublishes(model.list, publishes, tx.now);
      publishListedChunk(tx, model, { namespaceId, topic, options, expected, drafted });
      yield;
    }
  }

  get #ref(): TopicRef {
    return topicRef(this.#group.namespaceId, this.#group.topic);
  }
}
