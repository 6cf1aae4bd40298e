/** A set of the locations of events, which takes about one bit for each. */
import { getOrCreate } from "../../../base/maps.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";

export class LocationSet {
  readonly #offsets = new Map<Partition, OffsetSet>();

  has({ partition, offset }: EventLocation): boolean {
    return this.#offsets.get(partition)?.has(offset) === true;
  }

  add({ partition, offset }: EventLocation): void {
    getOrCreate(this.#offsets, partition, () => new OffsetSet()).add(offset, 1);
  }

  delete({ partition, offset }: EventLocation): void {
    this.#offsets.get(partition)?.delete(offset);
  }

  /** Yields the locations of each partition in offset order. The caller may delete them meanwhile. */
  *[Symbol.iterator](): Generator<EventLocation, void> {
    for (const [partition, offsets] of this.#offsets)
      for (let offset = offsets.next(0); offset >= 0; offset = offsets.next(offset + 1))
        yield { partition, offset };
  }
}
