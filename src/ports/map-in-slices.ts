/** Maps a list of any length without holding the thread. */
import { schedulerOf, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

/** The clock is read once for this many items, so a short list never reads it or pauses. */
const CHECK_ITEMS = 16;
/** Ends a slice under a clock that stands still. */
const SLICE_ITEMS_MAX = 1024;

/** `onResume` is called after each pause, and may throw to end the work. */
export async function mapInSlices<Item, Result>(
  { clock, onResume }: { readonly clock: SchedulerClock; readonly onResume?: () => void },
  items: Iterable<Item>,
  map: (item: Item, index: number) => Result,
): Promise<Result[]> {
  const results: Result[] = [];
  let nextSlice: (() => Promise<void>) | undefined;
  let sliceEnd: number | undefined;
  for (const item of items) {
    const count = results.push(map(item, results.length));
    if (count % CHECK_ITEMS !== 0) continue;
    const now = clock.monotonic();
    if (now < (sliceEnd ??= now + TIME_SLICE_MS) && count % SLICE_ITEMS_MAX !== 0) continue;
    await (nextSlice ??= schedulerOf(clock).join())();
    onResume?.();
    sliceEnd = clock.monotonic() + TIME_SLICE_MS;
  }
  return results;
}

/** Works like mapInSlices(), but awaits each result before it maps the next item. */
export async function mapAsyncInSlices<Item, Result>(
  clock: SchedulerClock,
  items: Iterable<Item>,
  map: (item: Item) => Result | Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const nextSlice = schedulerOf(clock).join();
  let sliceEnd = clock.monotonic() + TIME_SLICE_MS;
  for (const item of items) {
    const count = results.push(await map(item));
    if (clock.monotonic() < sliceEnd && count % SLICE_ITEMS_MAX !== 0) continue;
    await nextSlice();
    sliceEnd = clock.monotonic() + TIME_SLICE_MS;
  }
  return results;
}

/** Yields consecutive parts of a list. */
export function* partsOfList<Item>(items: readonly Item[], length: number): Iterable<Item[]> {
  for (let from = 0; from < items.length; from += length) yield items.slice(from, from + length);
}
