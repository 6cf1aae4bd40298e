/** Defines and parses the filters for events and dead letters, in query strings and in bodies. */
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { EventState } from "../../../engine/events/events-api.ts";
import type { EventFilter } from "../../../engine/monitor/filter.ts";
import { unfinishedEventStates } from "../../../engine/monitor/bulk-task.ts";
import { eventStates } from "../../../models/events/monitor/event-scan.ts";
import { eventIdSchema, timeSchema, toUnixMs } from "../event-json.ts";
import { integer, optional, record, string } from "../schema.ts";
import type { ValueOf } from "../schema.ts";

const TEXT_CHARS_MAX = 1000;

/** Aliases that a filter may use for one or more event states. */
const stateAliases: Readonly<Record<string, readonly EventState[]>> = {
  unfinished: unfinishedEventStates,
  waiting: ["ready", "retrying"],
  due: ["pending"],
  out: ["running"],
  done: ["acknowledged"],
};

const text = (description: string) => {
  return optional(string({ description, minLength: 1, maxLength: TEXT_CHARS_MAX }));
};

export const contentFilterFields = {
  id: optional(eventIdSchema),
  prefix: text("Ids that start with this text"),
  meta: optional(
    record(string(), {
      description: "Every one of these tags with this value; in a query string meta.name=value",
    }),
  ),
  text: text("In the id, the payload or the value of a tag, in any letter case"),
};

export const stateField = text(
  `Any of these, with commas between: ${[...eventStates, ...Object.keys(stateAliases)].join(", ")}`,
);

export const errorFilterFields = {
  error: text("Last error, where * stands for any text and ? for one character"),
  pattern: optional(string({ description: "As in the list of errors", maxLength: TEXT_CHARS_MAX })),
};

export function timeRangeFields(what: string) {
  return {
    from: optional(timeSchema(`${what} at or after`)),
    to: optional(timeSchema(`${what} before`)),
  };
}

export const payloadBytesMaxSchema = optional(
  integer({ description: "Truncate payloads to this many bytes; default: no limit", minimum: 0 }),
);

interface RawFilter {
  readonly state?: string;
  readonly from?: ValueOf<ReturnType<typeof timeSchema>>;
  readonly to?: ValueOf<ReturnType<typeof timeSchema>>;
}

/**
 * Converts a filter's states and times to the engine's types. `place` prefixes the field names in
 * error messages.
 */
export function parseEventFilter<Fields extends RawFilter>(
  { state, from, to, ...rest }: Fields,
  place: string,
): Omit<Fields, keyof RawFilter> & Pick<EventFilter, "states" | "from" | "to"> {
  return {
    ...rest,
    states: state === undefined ? undefined : statesOf(state, `${place}.state`),
    from: from === undefined ? undefined : toUnixMs(from, `${place}.from`),
    to: to === undefined ? undefined : toUnixMs(to, `${place}.to`),
  };
}

function statesOf(list: string, field: string): EventState[] {
  return list.split(",").flatMap((given) => {
    const word = given.trim().toLowerCase();
    const state = eventStates.find((each) => each === word);
    if (state !== undefined) return [state];
    if (Object.hasOwn(stateAliases, word)) return stateAliases[word] ?? [];
    throw invalidFieldError(
      field,
      given,
      `one of ${[...eventStates, ...Object.keys(stateAliases)].join(", ")}`,
    );
  });
}
