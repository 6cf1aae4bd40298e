/**
 * Builds the change stream description of an operator update: the changed fields, by dotted path.
 */
import { finishSteps } from "../../base/steps.ts";
import { readValue } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { LARGE_VALUE_BYTES } from "../large-values.ts";
import { shouldYieldAfter } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import { UpdateDescriptionPath } from "./described-path.ts";
import type { PathSegments } from "./described-path.ts";
import { encodePatchedValue, PatchedDocument } from "./patched-document.ts";
import type { UpdateDescription } from "./update.ts";

/** The `cpuWorkMeter` units for describing one field. */
const PATH_WORK = 16;

export function* describeChanges(document: PatchedDocument): Pausable<UpdateDescription> {
  const rawFields = new Map<string, RawValue>();
  let bytes = 0;
  const removedFields: string[] = [];
  const ambiguousPaths = new Map<string, PathSegments>();
  const stack: (readonly [PatchedDocument, UpdateDescriptionPath?])[] = [[document]];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const [changed, parent] = next;
    const inner: (readonly [PatchedDocument, UpdateDescriptionPath])[] = [];
    for (const { name, part, start, isReportedWhole } of [...changed.patches, ...changed.added]) {
      if (shouldYieldAfter(PATH_WORK)) yield;
      const path = new UpdateDescriptionPath(parent, name, changed.isArray);
      const isOpened = part instanceof PatchedDocument && start > 0 && !isReportedWhole;
      if (part === undefined) removedFields.push(path.report(ambiguousPaths));
      else if (isOpened) inner.push([part, path]);
      else {
        const value = part instanceof PatchedDocument ? encodePatchedValue(part) : part;
        rawFields.set(path.report(ambiguousPaths), value);
        bytes += value.end - value.at;
      }
    }
    for (const each of inner.toReversed()) stack.push(each);
  }
  const description =
    bytes <= LARGE_VALUE_BYTES
      ? { updatedFields: decodeFields(rawFields), removedFields, truncatedArrays: [] }
      : describeLazily(rawFields, removedFields);
  return ambiguousPaths.size === 0 ? description : Object.assign(description, { ambiguousPaths });
}

/** Describes a small document on demand. Only the updates of watched buckets need that. */
export class DeferredDescription implements UpdateDescription {
  readonly #document: PatchedDocument;
  #description: UpdateDescription | undefined;

  private constructor(document: PatchedDocument) {
    this.#document = document;
  }

  /**
   * Returns undefined for nested changes. They may need the shared BSON writer, which is in use
   * while a description is being stored.
   */
  static of(document: PatchedDocument): DeferredDescription | undefined {
    const isNested = ({ part }: { readonly part: unknown }) => part instanceof PatchedDocument;
    if (document.patches.some(isNested) || document.added.some(isNested)) return undefined;
    return new DeferredDescription(document);
  }

  /** Returns a description as a plain object, which keeps its fields when it is copied or sent. */
  static resolve(description: UpdateDescription): UpdateDescription {
    return description instanceof DeferredDescription ? description.#described : description;
  }

  get updatedFields(): UpdateDescription["updatedFields"] {
    return this.#described.updatedFields;
  }

  get removedFields(): UpdateDescription["removedFields"] {
    return this.#described.removedFields;
  }

  get truncatedArrays(): UpdateDescription["truncatedArrays"] {
    return this.#described.truncatedArrays;
  }

  get ambiguousPaths(): UpdateDescription["ambiguousPaths"] {
    return this.#described.ambiguousPaths;
  }

  get #described(): UpdateDescription {
    return (this.#description ??= finishSteps(describeChanges(this.#document)));
  }
}

function describeLazily(
  rawFields: ReadonlyMap<string, RawValue>,
  removedFields: readonly string[],
): UpdateDescription {
  return {
    get updatedFields() {
      return decodeFields(rawFields);
    },
    rawFields,
    removedFields,
    truncatedArrays: [],
  };
}

function decodeFields(rawFields: ReadonlyMap<string, RawValue>): BsonDocument {
  const fields = new Map<string, BsonValue>();
  for (const [path, value] of rawFields) fields.set(path, readValue(value));
  return fields;
}
