/**
 * Drafts the ends of cancelled events that a batch or a run waits for. They are most of the work of
 * a large cancel, so each is a part of the draft that does not depend on its event's block.
 */
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import { eventIdOf } from "../messages/stored-event.ts";

/**
 * A cancelled event that something waits for. It is the number of the batch for which the draft has
 * recorded its end, or the link that the draft has deleted if the batch is on another shard, or the
 * event's id if the operation must report the end.
 */
export type DraftedChild = number | readonly [number: number, index: number] | string;

export interface DraftedEnd {
  readonly part: DraftPart;
  readonly id: string;
  readonly child: DraftedChild | undefined;
}

/** Begins a new part of the draft, unless it returns undefined because nothing can wait. */
export type DraftEnd = (event: Uint8Array) => DraftedEnd | undefined;

export function endDrafter(
  draft: WriteDraft,
  draftCancelled: (id: string) => DraftedChild | undefined,
): DraftEnd {
  return (event) => {
    const id = eventIdOf(event);
    return { part: draft.beginPart(), id, child: draftCancelled(id) };
  };
}

/** Decides which drafted ends one operation applies. */
export class CheckedEnds {
  readonly children: DraftedChild[] = [];
  readonly #draft: WriteDraft;

  constructor(draft: WriteDraft) {
    this.#draft = draft;
  }

  /** The operation cancels the event, and leaves its report to this list. */
  keep(end: DraftedEnd | undefined): void {
    const child = end?.part.isDropped === true ? end.id : end?.child;
    if (child !== undefined) this.children.push(child);
  }

  /** The event has finished, or the operation looks it up again. */
  drop(end: DraftedEnd | undefined): void {
    if (end !== undefined) this.#draft.drop(end.part);
  }
}
