/** Defines and parses the filters for events and dead letters, in query strings and in bodies. */
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { EventState } from "../../../engine/events/events-api.ts";
import type { EventFilter } from "../../../engine/monitor/filter.ts";
import { unfinishedEventStates } from "../../../engine/monitor/bulk-task.ts";
import { eventStates } from "../../../models/events/monitor/event-scan.ts";
import { eventIdSchema, timeSchema, toUnixMs } from "../event-json.ts";
import { integerSchema, optionalSchema, recordSchema, stringSchema } from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";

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
  return optionalSchema(stringSchema({ description, minLength: 1, maxLength: TEXT_CHARS_MAX }));
};

export const contentFilterFieldSchemas = {
  id: optionalSchema(eventIdSchema),
  prefix: text("Ids that start with this text"),
  meta: optionalSchema(
    recordSchema(stringSchema(), {
      description: "Every one of these tags with this value; in a query string meta.name=value",
    }),
  ),
  text: text("In the id, the payload or the value of a tag, in any letter case"),
};

export const stateFilterSchema = text(
  `Any of these, with commas between: ${[...eventStates, ...Object.keys(stateAliases)].join(", ")}`,
);

export const errorFilterFieldSchemas = {
  error: text("Last error, where * stands for any text and ? for one character"),
  pattern: optionalSchema(
    stringSchema({ description: "As in the list of errors", maxLength: TEXT_CHARS_MAX }),
  ),
};

export function timeRangeFieldSchemas(what: string) {
  return {
    from: optionalSchema(timeSchema(`${what} at or after`)),
    to: optionalSchema(timeSchema(`${what} before`)),
  };
}

export const payloadBytesMaxSchema = optionalSchema(
  integerSchema({
    description: "Truncate payloads to this many bytes; default: no limit",
    minimum: 0,
  }),
);

interface RawFilter {
  readonly state?: string;
  readonly from?: InferSchemaValue<ReturnType<typeof timeSchema>>;
  readonly to?: InferSchemaValue<ReturnType<typeof timeSchema>>;
}

/**
 * Converts a filter's states and times to the engine's types. `location` prefixes the field names
 * in error messages.
 */
export function parseEventFilter<Fields extends RawFilter>(
  { state, from, to, ...rest }: Fields,
  location: string,
): Omit<Fields, keyof RawFilter> & Pick<EventFilter, "states" | "from" | "to"> {
  return {
    ...rest,
    states: state === undefined ? undefined : statesOf(state, `${location}.state`),
    from: from === undefined ? undefined : toUnixMs(from, `${location}.from`),
    to: to === undefined ? undefined : toUnixMs(to, `${location}.to`),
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
