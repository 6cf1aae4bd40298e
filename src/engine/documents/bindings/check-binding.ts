/**
 * Validates a binding when it is created, so that mistakes are reported before the first event
 * arrives.
 */
import { invalidFieldError, describeValidNames } from "../../../base/invalid-argument.ts";
import { BsonDate, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { BindingUpdateSpec } from "../../../models/documents/bindings.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { compileUpdate } from "../../../mql/update/compile-update.ts";
import { rejectMultiReplacement } from "../update-documents.ts";
import {
  hasSubfieldsByEventField,
  substituteEventIntoFilter,
  substituteEventIntoUpdate,
} from "./event-values.ts";

/** Sample event values of different types, because each operator accepts only some types. */
const samples: readonly BsonValue[] = [1, "text", [1], new Map(), new BsonDate(0), true];

/**
 * Throws if a filter or an update is invalid for any event. Both are compiled with each sample in
 * place of the $$event references, and at least one sample must succeed.
 */
export function checkBindingUpdate({
  filter,
  update,
  isMulti,
}: Omit<BindingUpdateSpec, "isUpsert">): void {
  rejectMultiReplacement({ update, isMulti });
  checkNames(filter, { place: "filter", isExpression: false });
  checkNames(update, { place: "update", isExpression: isArray(update) });
  let fault: unknown;
  for (const sample of samples) {
    const values = (): BsonValue => sample;
    const variables = new Map<string, BsonValue>([["event", new Map()]]);
    try {
      const compiled = compileFilter(substituteEventIntoFilter(filter, values), {
        now: 0,
        variables,
      });
      compileUpdate(substituteEventIntoUpdate(update, values), {
        now: 0,
        variables,
        filter: compiled,
      });
      return;
    } catch (error) {
      fault ??= error;
    }
  }
  throw fault;
}

interface ValueLocation {
  /** The path of the value in error messages, such as "update.$set.total". */
  readonly place: string;
  /** Whether the value is inside a pipeline or $expr, where $$event is a variable. */
  readonly isExpression: boolean;
}

/**
 * Throws for a reference to an unknown event field, which would otherwise be silently omitted from
 * every document.
 */
function checkNames(value: BsonValue, { place, isExpression }: ValueLocation): void {
  if (typeof value === "string") {
    checkName(value, { place, isExpression });
  } else if (isArray(value)) {
    value.forEach((each, at) => checkNames(each, { place: `${place}.${at}`, isExpression }));
  } else if (isDocument(value)) {
    for (const [name, each] of value) {
      if (isExpression && name === "$literal") continue;
      const isInner = isExpression || name === "$expr";
      checkNames(each, { place: `${place}.${name}`, isExpression: isInner });
    }
  }
}

function checkName(text: string, { place, isExpression }: ValueLocation): void {
  if (text !== "$$event" && !text.startsWith("$$event.")) return;
  const [, name, more] = text.split(".");
  const hasFields = name === undefined ? undefined : hasSubfieldsByEventField.get(name);
  if (name === undefined && isExpression) return;
  if (hasFields === undefined) {
    const expected = `a field of $$event: ${describeValidNames(name ?? "", [...hasSubfieldsByEventField.keys()])}`;
    throw invalidFieldError(place, text, expected);
  }
  if (more === undefined || hasFields) return;
  throw invalidFieldError(place, text, `$$event.${name} without fields`);
}
