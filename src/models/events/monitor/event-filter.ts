/** Filters events by id, tags and text, for searches and bulk changes. */
import { checkWellFormedUnicode } from "../../../base/well-formed.ts";
import { idMatcher, metaMatcher, prefixMatcher } from "../changes/select.ts";
import type { EventMatcher } from "../changes/select.ts";
import { decodeEvent } from "../messages/stored-event.ts";

/** The conditions on an event's content. An event must meet all conditions that are given. */
export interface ContentFilter {
  readonly id?: string | undefined;
  readonly prefix?: string | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
  /** A text to find in the id, the payload or a tag value, ignoring letter case. */
  readonly text?: string | undefined;
  /** If true, payloads are not searched for `text`. */
  readonly skipsPayloads?: boolean | undefined;
}

/** Compiles the filter into a matcher. Returns undefined if every event matches. */
export function compileContentFilter(filter: ContentFilter): EventMatcher | undefined {
  const { id, prefix, meta = {}, text } = filter;
  const matchers = [
    ...(id === undefined ? [] : [idMatcher(new Set([id]))]),
    ...(prefix ? [prefixMatcher(prefix)] : []),
    ...(Object.keys(meta).length === 0 ? [] : [metaMatcher(meta)]),
    ...(text ? [textMatcher(text, filter.skipsPayloads === true)] : []),
  ];
  if (matchers.length <= 1) return matchers[0];
  return (bytes, start, end) => matchers.every((matches) => matches(bytes, start, end));
}

function textMatcher(text: string, skipsPayloads: boolean): EventMatcher {
  checkWellFormedUnicode("Search text", text);
  const wanted = text.toLowerCase();
  const isIn = (all: string): boolean => all.toLowerCase().includes(wanted);
  return (bytes, start, end) => {
    // Search the raw message first. That is fast, but also matches the topic and the tag names.
    if (!isIn(bytes.toString("utf8", start, end))) return false;
    const source = { bytes: bytes.subarray(start, end), partition: 0, offset: 0, createdAt: 0 };
    const { id, payload, meta } = decodeEvent(source);
    if ([id, ...Object.values(meta)].some(isIn)) return true;
    return !skipsPayloads && isIn(Buffer.from(payload).toString());
  };
}
