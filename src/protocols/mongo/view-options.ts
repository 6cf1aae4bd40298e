/** Parses the view options of the create command. */
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { BucketInfo } from "../../engine/documents/documents-api.ts";
import { viewDefinitionOf } from "../../engine/documents/view-definition.ts";
import { documentOperations } from "../../engine/operations/document-operations.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { commandTargetScope } from "./access.ts";
import type { CommandCall, ScopedOperation } from "./command.ts";
import type { FieldReader } from "./request/fields.ts";

/** Returns the view's definition, or undefined if the command creates an ordinary collection. */
export function parseViewOptions(args: FieldReader): BsonDocument | undefined {
  const viewOn = args.text("viewOn");
  const pipeline = args.array("pipeline");
  if (viewOn === undefined) {
    if (pipeline === undefined) return undefined;
    throw mqlError("InvalidOptions", "'pipeline' requires 'viewOn' to also be specified");
  }
  if (viewOn === "") throw mqlError("BadValue", "'viewOn' cannot be empty");
  const none: BsonArray = [];
  return new Map<string, BsonValue>([
    ["viewOn", viewOn],
    ["pipeline", pipeline ?? none],
  ]);
}

export function createCommandAccessChecks(call: CommandCall): readonly ScopedOperation[] {
  const args = [call.args.value("pipeline"), call.args.value("viewOn")];
  const operation = documentOperations[typeof args[1] === "string" ? "createView" : "create"];
  return [{ ...commandTargetScope(call), operation, args }];
}

export function isViewInfo({ options }: BucketInfo): boolean {
  return viewDefinitionOf(options) !== undefined;
}
