/**
 * Builds the change stream description of an operator update: the changed fields, by dotted path.
 */
import { readValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { UpdateDescriptionPath } from "./described-path.ts";
import type { PathSegments } from "./described-path.ts";
import { encodePatchedValue, PatchedDocument } from "./patched-document.ts";
import type { PatchedValue } from "./patched-document.ts";
import type { UpdateDescription } from "./update.ts";

export function describeChanges(document: PatchedDocument): UpdateDescription {
  const updatedFields = new Map<string, BsonValue>();
  const removedFields: string[] = [];
  const ambiguousPaths = new Map<string, PathSegments>();
  const describe = (changed: PatchedDocument, parent?: UpdateDescriptionPath): void => {
    const inner: (readonly [PatchedDocument, UpdateDescriptionPath])[] = [];
    for (const { name, part, start, isReportedWhole } of [...changed.patches, ...changed.added]) {
      const path = new UpdateDescriptionPath(parent, name, changed.isArray);
      const isOpened = part instanceof PatchedDocument && start > 0 && !isReportedWhole;
      if (part === undefined) removedFields.push(path.report(ambiguousPaths));
      else if (isOpened) inner.push([part, path]);
      else updatedFields.set(path.report(ambiguousPaths), valueOf(part));
    }
    for (const [part, path] of inner) describe(part, path);
  };
  describe(document);
  const description = { updatedFields, removedFields, truncatedArrays: [] };
  return ambiguousPaths.size === 0 ? description : { ...description, ambiguousPaths };
}

function valueOf(part: NonNullable<PatchedValue>): BsonValue {
  return readValue(part instanceof PatchedDocument ? encodePatchedValue(part) : part);
}
