/** Helpers for testing document updates. Inputs and results are written as extended JSON. */
import assert from "node:assert/strict";
import {
  parseExtendedDocument,
  parseExtendedJson,
  printExtendedJson,
} from "../../src/bson/extended-json.ts";
import { ObjectId } from "../../src/bson/types.ts";
import type { BsonArray, BsonDocument } from "../../src/bson/types.ts";
import { encodeDocument } from "../../src/bson/write.ts";
import { compileFilter } from "../../src/mql/filter/compile-filter.ts";
import { mongoCodeOf } from "../../src/mql/mql-error.ts";
import type { QueryContext } from "../../src/mql/query-context.ts";
import { compileUpdate } from "../../src/mql/update/compile-update.ts";
import type { ChangedDocument, CompiledUpdate } from "../../src/mql/update/update.ts";

export interface UpdateOptions extends Partial<QueryContext> {
  readonly filter?: string;
  readonly arrayFilters?: string;
}

/** The current time in these tests: 2024-01-31 at noon UTC. */
export const updateTestTime = Date.UTC(2024, 0, 31, 12);

export function compileJsonUpdate(update: string, options: UpdateOptions = {}): CompiledUpdate {
  const { filter = "{}", arrayFilters, ...context } = options;
  const query = { now: updateTestTime, ...context };
  return compileUpdate(parseExtendedJson(update) as BsonDocument | BsonArray, {
    ...query,
    filter: compileFilter(parseExtendedDocument(filter, { isQuery: true }), query),
    arrayFilters:
      arrayFilters === undefined ? undefined : (parseExtendedJson(arrayFilters) as BsonArray),
  });
}

/** Returns the updated document, "same" if nothing changed, or an error's code and message. */
export function applyUpdate(document: string, update: string, options?: UpdateOptions): string {
  return answerOf(() => {
    const changed = changeOf(document, update, options);
    return changed === undefined ? "same" : printExtendedJson(changed.document);
  });
}

/** Returns the document that an upsert inserts. A generated _id is 24 zeros. */
export function upsert(filter: string, update: string, options?: UpdateOptions): string {
  return answerOf(() => {
    const newId = (): ObjectId => new ObjectId("0".repeat(24));
    return printExtendedJson(compileJsonUpdate(update, { ...options, filter }).insert(newId));
  });
}

/**
 * Formats the update description that a change stream would report: the updated fields with their
 * values, "-field" for a removed field and "<field:size" for a truncated array.
 */
export function describeUpdate(document: string, update: string, options?: UpdateOptions): string {
  const description = changeOf(document, update, options)?.description;
  if (description === undefined) return "replaced";
  const { updatedFields, removedFields, truncatedArrays } = description;
  return [
    printExtendedJson(updatedFields),
    ...removedFields.map((field) => `-${field}`),
    ...truncatedArrays.map(({ field, newSize }) => `<${field}:${newSize}`),
  ].join(" ");
}

function changeOf(
  document: string,
  update: string,
  options: UpdateOptions | undefined,
): ChangedDocument | undefined {
  return compileJsonUpdate(update, options).apply(encodeDocument(parseExtendedDocument(document)));
}

function answerOf(act: () => string): string {
  try {
    return act();
  } catch (error) {
    const code = mongoCodeOf(error);
    if (code === undefined) throw error;
    return `${code} ${(error as Error).message}`;
  }
}

/** A document, an update, and the expected result of applyUpdate(). */
export type UpdateCase = readonly [document: string, update: string, answer: string];

export function checkUpdates(cases: readonly UpdateCase[], options?: UpdateOptions): void {
  for (const [document, update, answer] of cases) {
    assert.equal(applyUpdate(document, update, options), answer, `${document} ${update}`);
  }
}

/** Asserts that each invalid update fails with the given error. */
export function checkInvalidUpdates(
  refusals: Readonly<Record<string, string>>,
  options?: UpdateOptions,
): void {
  const cases = Object.entries(refusals).map(([update, text]): UpdateCase => ["{}", update, text]);
  checkUpdates(cases, options);
}
