/** The shapes of the fields in requests about workflow runs. They also check ranges and sizes. */
import { CronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import {
  EVENT_ID_CHARACTERS_MAX,
  META_BYTES_MAX,
  PRIORITY_MAX,
  TOPIC_CHARACTERS_MAX,
} from "../../models/events/messages/event-error.ts";
import { RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { listOf, recordOf } from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";
import { DELAY_MS_MAX } from "./check-delay.ts";

const WORKFLOW_NAME_BYTES_MAX = 200;
const ERROR_CHARACTERS_MAX = 64 * 1024;
const ITEMS_MAX = 100_000;
/** Leaves room for the topic, the id and the tags that the server adds to each event of a run. */
const TAGS_BYTES_MAX = META_BYTES_MAX - 4096;
/** The most bytes that the encoding of an event adds to a tag's name and value. */
const TAG_OVERHEAD_BYTES = 12;

export function integerBetween(min: number, max = Number.MAX_SAFE_INTEGER): Shape {
  return {
    expected: `an integer from ${min} to ${max}`,
    accepts: (given) => Number.isInteger(given) && Number(given) >= min && Number(given) <= max,
  };
}

export function textBetween(min: number, max: number): Shape {
  return {
    expected: `well-formed text of ${min} to ${max} characters`,
    accepts: (given) => isText(given) && given.length >= min && given.length <= max,
  };
}

export function boundedList(item: Shape): Shape {
  const list = listOf(item);
  // includes() also finds the holes of a sparse array, which every() skips.
  const isList = (given: unknown) =>
    Array.isArray(given) && given.length <= ITEMS_MAX && !given.includes(undefined);
  return {
    expected: `a list of at most ${ITEMS_MAX} items, each ${item.expected}`,
    accepts: (given) => isList(given) && list.accepts(given),
    refusal: (given, field) => (isList(given) ? list.refusal?.(given, field) : undefined),
  };
}

export const flag: Shape = {
  expected: "true or false",
  accepts: (given) => typeof given === "boolean",
};
export const name = textBetween(1, EVENT_ID_CHARACTERS_MAX);
export const anyTopic = textBetween(1, TOPIC_CHARACTERS_MAX);
/** A delivery id, a writer or a cursor. */
export const token = textBetween(0, 1024);
export const count = integerBetween(0);
/** A time or a position that becomes part of a key. */
export const keyNumber = integerBetween(0, KEY_U48_MAX - 1);
/** A time that is only compared, so it may be any date. */
export const time = integerBetween(Number.MIN_SAFE_INTEGER);
export const delay = integerBetween(0, DELAY_MS_MAX);
export const priority = integerBetween(-PRIORITY_MAX, PRIORITY_MAX);

export const workflowTopic: Shape = {
  expected: `"${WORKFLOW_TOPIC_PREFIX}" followed by a name of 1 to ${WORKFLOW_NAME_BYTES_MAX} bytes`,
  accepts: (given) => {
    if (!isText(given) || !given.startsWith(WORKFLOW_TOPIC_PREFIX)) return false;
    const { length } = WORKFLOW_TOPIC_PREFIX;
    return given.length > length && fits(given, length + WORKFLOW_NAME_BYTES_MAX);
  },
};

export const payload: Shape = {
  expected: "well-formed text",
  accepts: (given) => isText(given) && fits(given, RESULT_BYTES_MAX),
  sizeError: (given, field) => {
    if (fits(given, RESULT_BYTES_MAX)) return undefined;
    const sizes = `at most ${RESULT_BYTES_MAX} bytes: got ${Buffer.byteLength(given)}`;
    return new CronosError("TOO_LARGE", `${field} must have ${sizes}`);
  },
};

/** An error or a stack. It may have been truncated in the middle of a surrogate pair. */
export const errorText: Shape = {
  expected: `text of at most ${ERROR_CHARACTERS_MAX} characters`,
  accepts: (given) => typeof given === "string" && given.length <= ERROR_CHARACTERS_MAX,
};

const textsByName = recordOf(textBetween(0, TAGS_BYTES_MAX));

export const tags: Shape = {
  expected: `an object of well-formed texts, at most ${TAGS_BYTES_MAX} bytes in total`,
  accepts: (given) => {
    if (!textsByName.accepts(given)) return false;
    let bytes = 0;
    for (const [tag, value] of Object.entries(given as Record<string, string>)) {
      if (!tag.isWellFormed()) return false;
      bytes += Buffer.byteLength(tag) + Buffer.byteLength(value) + TAG_OVERHEAD_BYTES;
    }
    return bytes <= TAGS_BYTES_MAX;
  },
};

function isText(given: unknown): given is string {
  return typeof given === "string" && given.isWellFormed();
}

function fits(text: string, bytesMax: number): boolean {
  // A UTF-16 code unit takes at most three bytes.
  return text.length * 3 <= bytesMax || Buffer.byteLength(text) <= bytesMax;
}
