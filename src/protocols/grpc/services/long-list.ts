/** Builds a response with a repeated field of any length in time slices. */
import type { Clock } from "../../../ports/clock.ts";
import { mapInSlices, partsOfList } from "../../../ports/map-in-slices.ts";
import { messageCodecByName } from "../messages/proto-file.ts";

const LONG_LIST_ITEMS = 128;
const PART_ITEMS = 8;

/**
 * Returns the message of the named type for the items, already encoded if there are many. Protobuf
 * merges concatenated messages by appending their repeated fields.
 */
export async function listResponse<Item>(
  { clock, type }: { readonly clock: Clock; readonly type: string },
  items: readonly Item[],
  toMessage: (items: readonly Item[]) => object,
): Promise<object> {
  if (items.length <= LONG_LIST_ITEMS) return toMessage(items);
  const codec = messageCodecByName(type);
  const parts = partsOfList(items, PART_ITEMS);
  return Buffer.concat(
    await mapInSlices({ clock }, parts, (part) => codec.serialize(toMessage(part))),
  );
}
