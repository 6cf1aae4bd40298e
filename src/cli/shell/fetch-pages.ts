/** Reads a paged list up to the command's `limit`. */
import type { Page } from "../../engine/events/page.ts";
import type { QueryParameters } from "../http-client.ts";
import type { ParsedArguments } from "./arguments.ts";

const PAGE_ROWS = 500;

export async function* fetchPages<Item>(
  given: ParsedArguments,
  read: (query: QueryParameters) => Promise<Page<Item>>,
): AsyncGenerator<readonly Item[]> {
  let left = given.number("limit") ?? Infinity;
  let after: string | undefined;
  do {
    const page = await read({ limit: Math.min(left, PAGE_ROWS), after });
    yield page.items;
    left -= page.items.length;
    after = page.next;
  } while (after !== undefined && left > 0);
}
