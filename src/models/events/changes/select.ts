/** Validates an event selector and turns it into a set of ids or a predicate on encoded events. */
import { CronosError } from "../../../base/errors.ts";
import { stringifyIfNumber } from "../../../base/number-text.ts";
import { checkWellFormedUnicode } from "../../../base/well-formed.ts";
import type { WithTopicRef } from "../messages/topic-ref.ts";
import { ProtobufFieldReader } from "../messages/field-reader.ts";
import { findEventIdByteRange } from "../messages/stored-event.ts";
import { isWaitingJoin } from "../messages/waiting-join.ts";

/** The maximum number of ids in one selector. */
export const SELECTED_IDS_MAX = 100_000;

/** Selects events by ids, id prefix or tags. See EventSelector in engine/events/events-api.ts. */
export interface EventSelectorInput {
  readonly topic: string;
  readonly ids?: readonly string[];
  readonly prefix?: string;
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
}

/** Returns whether the event encoded in bytes[start … end) matches. */
export type EventMatcher = (bytes: Buffer, start: number, end: number) => boolean;

export type EventSelection =
  | { readonly kind: "ids"; readonly ids: ReadonlySet<string> }
  | {
      readonly kind: "matching";
      readonly matches: EventMatcher;
      /** Matches the joins that are left out only because they wait for their children. */
      readonly waitingJoins?: EventMatcher;
    };

const META = 5;
const reader = new ProtobufFieldReader();
const entryReader = new ProtobufFieldReader();

/**
 * Compiles a selector. Throws INVALID_ARGUMENT if the selector is invalid. For a reschedule, a prefix
 * or tags do not select a waiting join, which would then run before its children have ended.
 */
export function compileEventSelector(
  selector: WithTopicRef<EventSelectorInput>,
  change?: { readonly kind: "cancel" | "reschedule" },
): EventSelection {
  const { ids, prefix, meta } = selector;
  const given = [ids, prefix, meta].filter((part) => part !== undefined).length;
  if (given !== 1) {
    refuse(`must have exactly one of ids, prefix and meta: it has ${given}`);
  }
  if (ids !== undefined) return { kind: "ids", ids: checkedIds(ids) };
  const matches = prefix === undefined ? metaMatcher(meta ?? {}) : prefixMatcher(prefix);
  if (change?.kind !== "reschedule") return { kind: "matching", matches };
  return {
    kind: "matching",
    matches: (bytes, start, end) => matches(bytes, start, end) && !isWaitingJoin(bytes, start, end),
    waitingJoins: (bytes, start, end) =>
      matches(bytes, start, end) && isWaitingJoin(bytes, start, end),
  };
}

/** Matches events with one of these ids. */
export function idMatcher(ids: ReadonlySet<string>): EventMatcher {
  return (bytes, start, end) => {
    const idRange = findEventIdByteRange(bytes, start, end);
    return ids.has(bytes.toString("utf8", idRange.start, idRange.end));
  };
}

function checkedIds(ids: readonly string[]): ReadonlySet<string> {
  if (!Array.isArray(ids) || !ids.every((id) => typeof id === "string")) {
    refuse("ids must be an array of strings");
  }
  if (ids.length > SELECTED_IDS_MAX) {
    refuse(`must have at most ${SELECTED_IDS_MAX} ids: it has ${ids.length}`);
  }
  for (const id of ids) checkWellFormedUnicode("Event id", id);
  return new Set(ids);
}

export function prefixMatcher(prefix: string): EventMatcher {
  if (typeof prefix !== "string") refuse(`prefix must be a string: got ${typeof prefix}`);
  checkWellFormedUnicode("Event selector prefix", prefix);
  const wanted = Buffer.from(prefix, "utf8");
  return (bytes, start, end) => {
    const id = findEventIdByteRange(bytes, start, end);
    if (id.end - id.start < wanted.length) return false;
    return isAt(wanted, bytes, id.start);
  };
}

export function metaMatcher(meta: NonNullable<EventSelectorInput["meta"]>): EventMatcher {
  const tags = Object.entries(meta).map(([key, given]) => {
    const value = stringifyIfNumber(given);
    if (typeof value !== "string") refuse(`meta value must be a string: ${key} is ${typeof value}`);
    for (const text of [key, value]) checkWellFormedUnicode("Event selector meta", text);
    return { key: Buffer.from(key, "utf8"), value: Buffer.from(value, "utf8") };
  });
  if (tags.length === 0) refuse("meta must have at least one tag");
  const holds: boolean[] = [];
  return (bytes, start, end) => {
    for (let i = 0; i < tags.length; i++) holds[i] = false;
    reader.over(bytes, start, end);
    while (reader.next()) {
      if (reader.field !== META || reader.wireType !== 2) continue;
      const { keyStart, keyEnd, valueStart, valueEnd } = readEntry(bytes, reader.start, reader.end);
      for (const [i, { key, value }] of tags.entries()) {
        if (keyEnd - keyStart !== key.length || !isAt(key, bytes, keyStart)) continue;
        // If a key occurs twice, the last value wins.
        holds[i] = valueEnd - valueStart === value.length && isAt(value, bytes, valueStart);
      }
    }
    return holds.every(Boolean);
  };
}

/** For short texts, this is several times faster than the native call of Buffer.compare(). */
function isAt(wanted: Buffer, bytes: Buffer, start: number): boolean {
  for (let k = 0; k < wanted.length; k++) if (wanted[k] !== bytes[start + k]) return false;
  return true;
}

interface MetaEntry {
  keyStart: number;
  keyEnd: number;
  valueStart: number;
  valueEnd: number;
}

function readEntry(bytes: Buffer, start: number, end: number): MetaEntry {
  const entry = { keyStart: start, keyEnd: start, valueStart: start, valueEnd: start };
  entryReader.over(bytes, start, end);
  while (entryReader.next()) {
    if (entryReader.wireType !== 2) continue;
    if (entryReader.field === 1) {
      entry.keyStart = entryReader.start;
      entry.keyEnd = entryReader.end;
    } else if (entryReader.field === 2) {
      entry.valueStart = entryReader.start;
      entry.valueEnd = entryReader.end;
    }
  }
  return entry;
}

function refuse(problem: string): never {
  throw new CronosError("INVALID_ARGUMENT", `Event selector ${problem}`);
}
