/** Implements the dead-letter methods of EventsApi. */
import type { Key } from "../../base/key.ts";
import { throwPartlyApplied } from "../../base/outcome.ts";
import { mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { DebouncedRedrives } from "../../models/events/changes/debounced-redrives.ts";
import type {
  DeadLetterFilter,
  DeadLetterChange,
  DeadLetterRange,
  StoredDeadLetter,
} from "../../models/events/groups/dead-letters.ts";
import {
  redriveOrPurgeDeadLetters,
  readDeadLettersInSteps,
} from "../../models/events/groups/dead-letters.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Group } from "../../models/events/groups/group.ts";
import {
  PageByteBudget,
  estimateEventResponseBytes,
} from "../../models/events/topics/page-size.ts";
import { deadLetterKey, readDeadLetterKey } from "../../models/events/topics/rows.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { WithTopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";
import {
  decodeDeadLetterPosition,
  encodeDeadLetterPosition,
  isListedByName,
} from "./dead-letter-position.ts";
import type { DeadLetterPosition } from "./dead-letter-position.ts";
import type { DeadLetter, DeadLetterQuery, DeadLetterSelector, Page } from "./events-api.ts";
import { resolvePageLimit } from "../common/page.ts";
import { nextSlice } from "../../ports/scheduler.ts";

/** The encoded overhead of a dead letter's own fields: numbers, field tags and lengths. */
const LETTER_BYTES = 32;

export class DeadLetterAdmin {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #clock: Clock;

  constructor(options: {
    readonly shard: Shard;
    readonly model: EventsModel;
    readonly clock: Clock;
  }) {
    this.#shard = options.shard;
    this.#model = options.model;
    this.#clock = options.clock;
  }

  list(query: WithTopicRef<DeadLetterQuery>): Promise<Page<DeadLetter>> {
    return this.#model.reads.run(async (snapshot, pause) => {
      const view = new ResumableView(snapshot);
      const steps = this.#readPage(view, query);
      for (;;) {
        const step = runSlice(steps, this.#clock);
        if (step.done === true) return step.value;
        view.pause();
        await pause();
      }
    });
  }

  *#readPage(view: ReadView, query: WithTopicRef<DeadLetterQuery>): Steps<Page<DeadLetter>> {
    const topic = this.#model.catalog.get(query.topic);
    const filter = this.#filter(topic, query);
    const limit = resolvePageLimit(query.limit);
    const after =
      query.after === undefined ? undefined : decodeDeadLetterPosition(query.after, topic.id);
    const isByName = isListedByName(after, this.#model.capabilities.supports("deadLettersByName"));
    const range = isByName ? this.#rangeByName(filter, after) : { after: after?.key };
    const names = new Map(this.#groups(topic).map(({ id, name }) => [id, name]));
    const { letters, next } = yield* readDeadLettersInSteps(view, filter, { ...range, limit });
    const items = yield* mapInSteps(letters, (letter) =>
      toDeadLetter(letter, names.get(letter.groupId) ?? ""),
    );
    const sizes = yield* mapInSteps(items, deadLetterResponseBytes);
    const byteBudget = new PageByteBudget();
    const over = sizes.findIndex((bytes) => !byteBudget.take(bytes));
    const last = over < 0 ? next : letters[over - 1]?.key;
    if (last === undefined) return { items };
    const group = isByName ? names.get(readDeadLetterKey(last).groupId) : undefined;
    const token = encodeDeadLetterPosition({ key: last, group });
    return { items: over < 0 ? items : items.slice(0, over), next: token };
  }

  redrive(selector: WithTopicRef<DeadLetterSelector>): Promise<number> {
    const change = (): DeadLetterChange => ({ kind: "redriven", at: this.#clock.now() });
    return this.#shard.longWrites.run(() => this.#change(selector, change));
  }

  purge(selector: WithTopicRef<DeadLetterSelector>): Promise<number> {
    return this.#shard.longWrites.run(() => this.#change(selector, () => ({ kind: "purged" })));
  }

  /**
   * Redrives or purges all selected dead letters in transactions of bounded size, and returns their
   * number.
   */
  async #change(
    selector: WithTopicRef<DeadLetterSelector>,
    change: () => DeadLetterChange,
  ): Promise<number> {
    const topic = this.#model.catalog.get(selector.topic);
    const filter = this.#filter(topic, selector);
    let count = 0;
    let after: Key | undefined;
    do {
      const position = { after, isContinued: count > 0 };
      const step = this.#shard.execute((tx) => {
        const { history, results, changes } = this.#model;
        const work = { filter, ...position, groups: this.#groups(topic), history, results };
        const how = change();
        if (how.kind === "purged") return redriveOrPurgeDeadLetters(tx, work, how);
        const debounced = new DebouncedRedrives(tx, changes.locator(tx));
        const admit = debounced.admit.bind(debounced);
        return redriveOrPurgeDeadLetters(tx, { ...work, admit }, how);
      });
      const { letters, next } = await (count > 0 ? step.catch(throwPartlyApplied) : step);
      count += letters.length;
      after = next;
      // Yield explicitly, because a transaction that changed nothing resolves without waiting for
      // I/O.
      if (next !== undefined) await nextSlice(this.#clock);
    } while (after !== undefined);
    return count;
  }

  #rangeByName(
    { topic, groupId }: DeadLetterFilter,
    after: DeadLetterPosition | undefined,
  ): Omit<DeadLetterRange, "limit"> {
    const groups = this.#groups(topic)
      .filter(({ id, name }) => id === (groupId ?? id) && name >= (after?.group ?? ""))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    const resumed = groups.find(({ name }) => name === after?.group);
    return {
      groupIds: groups.map(({ id }) => id),
      after: after && resumed && deadLetterKey(topic.id, resumed.id, readDeadLetterKey(after.key)),
    };
  }

  #filter(topic: Topic, selector: Omit<DeadLetterSelector, "topic">): DeadLetterFilter {
    const { group, ids } = selector;
    return {
      topic,
      groupId: group === undefined ? undefined : this.#model.groups.get(topic, group).id,
      ids: ids === undefined ? undefined : new Set(ids),
    };
  }

  #groups(topic: Topic): readonly Group[] {
    return [...this.#model.groups.of(topic).values()];
  }
}

function toDeadLetter(letter: StoredDeadLetter, group: string): DeadLetter {
  const { failed, partition, offset } = letter;
  const { createdAt, event: bytes } = failed;
  return {
    ...decodeEvent({ bytes, partition, offset, createdAt }),
    group,
    attempts: failed.failures,
    lastError: failed.error,
    ...(failed.stack === undefined ? {} : { stack: failed.stack }),
    deadAt: failed.deadAt,
  };
}

/** Returns an upper bound on the dead letter's size in a response. */
export function deadLetterResponseBytes(letter: DeadLetter): number {
  const { group, lastError, stack = "" } = letter;
  const texts = Buffer.byteLength(group) + Buffer.byteLength(lastError) + Buffer.byteLength(stack);
  return estimateEventResponseBytes(letter) + texts + LETTER_BYTES;
}
