/** Serializes a response with a long list, such as all topics, in time slices. */
import type { Clock } from "../../ports/clock.ts";
import { mapInSlices, partsOfList } from "../../ports/map-in-slices.ts";

const LONG_LIST_ITEMS = 128;
const PART_ITEMS_MIN = 8;
/** Each part repeats the rest of the body, so it gets an item for this many characters of that. */
const REST_CHARACTERS_PER_ITEM = 64;

/** Returns the same text as `serialize(body)`, or undefined unless much of `body` is a long list. */
export function serializeLongJson(
  clock: Clock,
  body: unknown,
  serialize: (body: object) => string,
): Promise<string> | undefined {
  if (typeof body !== "object" || body === null) return undefined;
  if (Object.getPrototypeOf(body) !== Object.prototype) return undefined;
  const [name, list] = Object.entries(body).find(([, value]) => isLongList(value)) ?? [];
  if (name === undefined) return undefined;
  // The route's serializer takes only whole bodies, so the text around the list is cut off each part.
  const empty = serialize({ ...body, [name]: [] });
  const partItems = Math.max(PART_ITEMS_MIN, Math.ceil(empty.length / REST_CHARACTERS_PER_ITEM));
  if (partItems >= (list as unknown[]).length) return undefined;
  const single = serialize({ ...body, [name]: (list as unknown[]).slice(0, 1) });
  if (single === empty) return undefined;
  let start = 0;
  while (empty[start] === single[start]) start++;
  const parts = mapInSlices({ clock }, partsOfList(list as unknown[], partItems), (part) => {
    return serialize({ ...body, [name]: part }).slice(start, start - empty.length);
  });
  return parts.then((texts) => empty.slice(0, start) + texts.join(",") + empty.slice(start));
}

function isLongList(value: unknown): boolean {
  return Array.isArray(value) && value.length > LONG_LIST_ITEMS;
}
