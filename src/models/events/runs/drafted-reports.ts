/** Drafts the reports of cancelled runs and jobs to the batches and steps that wait for them. */
import { pushToMapList } from "../../../base/maps.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { topicRef } from "../messages/topic-ref.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import type { DraftedChild } from "../results/batches.ts";
import type { EventResultStore } from "../results/event-results.ts";
import type { RunMessage } from "../results/run-message.ts";
import type { RunRow, StepLink } from "../run-data/run-types.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import type { RunOperation } from "./open-run.ts";
import type { ChildEnd } from "./run-inbox.ts";
import { RunDataKeys, runRowKey } from "./run-keys.ts";
import { wakeRun } from "./run-scheduling.ts";

export interface ReportDependencies {
  readonly clock: Clock;
  readonly tip: ReadView;
  readonly catalog: TopicCatalog;
  readonly results: EventResultStore;
  operate(tx: Transaction, topic: Topic, change: (op: RunOperation) => void): void;
}

interface Reporting {
  readonly id: string;
  readonly part: DraftPart;
}

/** The parents in one topic of this shard. */
interface Parents {
  readonly sample: RunMessage;
  /** The parts that have the ends of a parent's children, by the parent's id. */
  readonly parts: Map<string, DraftPart[]>;
}

export class DraftedReports {
  readonly #deps: ReportDependencies;
  readonly #draft: WriteDraft;
  readonly #topic: Topic;
  readonly #children: { part: DraftPart; child: DraftedChild }[] = [];
  readonly #messages: { part: DraftPart; message: RunMessage }[] = [];
  readonly #parents = new Map<Topic, Parents>();

  constructor(deps: ReportDependencies, draft: WriteDraft, topic: Topic) {
    this.#deps = deps;
    this.#draft = draft;
    this.#topic = topic;
  }

  /** `part` must be the draft's current part. It is dropped if the operation must do the report. */
  write({ id, part }: Reporting, end: BatchChildOutcome): void {
    const event = { topicId: this.#topic.id, id };
    const child = this.#deps.results.batches.draftCancelled(this.#draft, event, end);
    if (child === undefined) return;
    if (child === "undrafted") this.#draft.drop(part);
    else if (typeof child === "object" && "step" in child) this.#writeStepEnd(part, child, end);
    else this.#children.push({ part, child });
  }

  /** Drops the reports to parents that are moving or being deleted. */
  check(tx: Transaction): void {
    for (const [topic, { sample, parts }] of this.#parents) {
      if (this.#localTopicOf(tx, sample) === topic) continue;
      for (const part of [...parts.values()].flat()) this.#draft.drop(part);
    }
  }

  finish(tx: Transaction): void {
    const { results, operate } = this.#deps;
    const children = this.#children.filter(({ part }) => !part.isDropped).map((it) => it.child);
    results.batches.countDrafted(tx, this.#topic.id, children);
    // A cancel must succeed on a full disk.
    if (this.#messages.length + this.#parents.size > 0) tx.useReserve();
    for (const { part, message } of this.#messages)
      if (!part.isDropped) results.outbox.send(tx, message);
    for (const [topic, { parts }] of this.#parents) {
      for (const [id, ends] of parts) {
        if (ends.every((part) => part.isDropped)) continue;
        operate(tx, topic, (op) => {
          const parent = op.find(id);
          if (parent !== undefined && parent.row.stop === undefined) wakeRun(parent);
        });
      }
    }
  }

  /** Writes what receiveChildEnd() writes, or else keeps the message for the operation. */
  #writeStepEnd(part: DraftPart, link: StepLink, end: BatchChildOutcome): void {
    const draft = this.#draft;
    const { tip, clock } = this.#deps;
    const { namespaceId } = this.#topic;
    const action = { kind: "childEnded", link, end, at: clock.now() } as const;
    const message = { kind: "run", namespaceId, topic: link.topic, id: link.id, action } as const;
    const topic = this.#localTopicOf(tip, message);
    // The parent's row keeps changing, and is not checked. A new history deletes the child's row.
    const parent = topic && readJsonRow<RunRow>(tip, runRowKey(topic.id, link.id));
    if (topic === undefined || parent?.historyId !== link.historyId) {
      this.#messages.push({ part, message });
      return;
    }
    const keys = new RunDataKeys(topic.id, link.id);
    const open = keys.named("openChild", link.step);
    if (draft.getChecked(open) === undefined) {
      draft.drop(part);
      return;
    }
    draft.delete(open);
    const childEnd: ChildEnd = { ...end, at: action.at };
    draft.put(keys.named("childEnd", link.step), encodeJsonRowValue(childEnd));
    const parents = this.#parents.get(topic) ?? { sample: message, parts: new Map() };
    this.#parents.set(topic, parents);
    pushToMapList(parents.parts, link.id, part);
  }

  #localTopicOf(view: ReadView, message: RunMessage): Topic | undefined {
    const { catalog, results } = this.#deps;
    if (!results.outbox.isHandledAtOnce(view, message)) return undefined;
    return catalog.find(topicRef(message.namespaceId, message.topic));
  }
}
