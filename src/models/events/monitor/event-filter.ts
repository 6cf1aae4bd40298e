/** What a search or a job asks of the id, the tags and the text of events. */
import { checkWellFormed } from "../../../base/well-formed.ts";
import { idMatcher, metaMatcher, prefixMatcher } from "../changes/select.ts";
import type { EventMatcher } from "../changes/select.ts";
import { decodeEvent } from "../messages/stored-event.ts";

/** All that is given must hold. */
export interface ContentFilter {
  readonly id?: string | undefined;
  readonly prefix?: string | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
  /** In the id, the payload or the value of a tag, in any letter case. */
  readonly text?: string | undefined;
  /** The text is not looked for in payloads. */
  readonly skipsPayloads?: boolean | undefined;
}

/** Undefined: every event matches. */
export function contentMatcher(filter: ContentFilter): EventMatcher | undefined {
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
  checkWellFormed("Search text", text);
  const wanted = text.toLowerCase();
  const isIn = (all: string): boolean => all.toLowerCase().includes(wanted);
  return (bytes, start, end) => {
    // The message as a whole first, which is quick, but has the topic and the names of tags, too.
    if (!isIn(bytes.toString("utf8", start, end))) return false;
    const source = { bytes: bytes.subarray(start, end), partition: 0, offset: 0, createdAt: 0 };
    const { id, payload, meta } = decodeEvent(source);
    if ([id, ...Object.values(meta)].some(isIn)) return true;
    return !skipsPayloads && isIn(Buffer.from(payload).toString());
  };
}
