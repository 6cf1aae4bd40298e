/**
 * Limits the size of a page of a listing. By default, gRPC clients accept messages of at most 4
 * MiB, so a page ends before its response gets larger. An event with a payload of 4 MiB gets a page
 * of its own, which only clients with a higher limit can read.
 */
import type { DecodedEvent } from "../messages/stored-event.ts";

/** The maximum size of a page's items. It leaves space in the response for the page token. */
const PAGE_BYTES_MAX = 4 * 1024 * 1024 - 1024;
/** The estimated overhead of an item: its numeric fields, and its protobuf tags and lengths. */
const ITEM_BYTES = 64;
/** The estimated size of the protobuf tags and lengths of one meta entry. */
const ENTRY_BYTES = 16;

type Listed = Pick<DecodedEvent, "topic" | "id" | "payload" | "meta">;

/** Returns an upper bound of the event's size in a response. */
export function estimateEventResponseBytes({ topic, id, payload, meta }: Listed): number {
  let bytes = ITEM_BYTES + payload.length + Buffer.byteLength(topic) + Buffer.byteLength(id);
  for (const key of Object.keys(meta)) {
    bytes += ENTRY_BYTES + Buffer.byteLength(key) + Buffer.byteLength(meta[key] as string);
  }
  return bytes;
}

/** Tracks how much space is left in a page. */
export class PageByteBudget {
  #bytes = 0;

  /**
   * Reserves space for an item, or returns false if it does not fit. The first item always fits.
   */
  take(bytes: number): boolean {
    if (this.#bytes > 0 && this.#bytes + bytes > PAGE_BYTES_MAX) return false;
    this.#bytes += bytes;
    return true;
  }
}
