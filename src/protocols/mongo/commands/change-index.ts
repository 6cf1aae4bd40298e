/** Implements the `index` option of collMod, which changes the options of an index. */
import { areEqual } from "../../../bson/compare.ts";
import { bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type {
  IndexOptionsUpdate,
  IndexInfo,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall } from "../command.ts";
import { FieldReader } from "../request/fields.ts";

const options = ["expireAfterSeconds", "hidden", "unique", "prepareUnique", "forceNonUnique"];

export function modifyIndexOptions(
  { args, client, context }: CommandCall,
  bucket: string,
  spec: BsonDocument,
): MaybePromise<BsonDocument> {
  const change = { ...changeIn(spec), isDryRun: args.flag("dryRun") === true };
  if (change.isDryRun && change.isUnique !== true) {
    const text = "dry run mode requires an index modification with unique: true.";
    throw mqlError("InvalidOptions", text);
  }
  const { documents } = client.server;
  const { index } = change;
  const before = documents.listIndexes(context, bucket).find(({ name, key }) => {
    return name === index || (isDocument(index) && areEqual(key, index));
  });
  return andThen(documents.changeIndex(context, bucket, change), () => {
    return change.isDryRun ? new Map() : indexChangeReply(change, before);
  });
}

function changeIn(spec: BsonDocument): IndexOptionsUpdate {
  const fields = FieldReader.of("collMod.index", spec);
  for (const name of spec.keys()) fields.checkName(name, ["name", "keyPattern", ...options]);
  const index = fields.text("name") ?? fields.document("keyPattern");
  if (index === undefined) {
    throw mqlError("InvalidOptions", "Must specify either index name or key pattern to modify");
  }
  const given = options.filter((name) => spec.has(name));
  if (given.length === 0) {
    const text = "no expireAfterSeconds, hidden, unique, or prepareUnique field";
    throw mqlError("InvalidOptions", text);
  }
  const alone = given.find((name) => name === "prepareUnique" || name === "forceNonUnique");
  if (alone !== undefined && given.length > 1) {
    throw mqlError("InvalidOptions", `${alone} cannot be combined with any other modification.`);
  }
  const isUnique = fields.flag("unique");
  if (isUnique === false) throw mqlError("BadValue", "Cannot make index non-unique");
  return {
    index,
    expireAfterSeconds: fields.count("expireAfterSeconds"),
    isHidden: fields.flag("hidden"),
    preparesUnique: fields.flag("prepareUnique"),
    isUnique: fields.flag("forceNonUnique") === true ? false : isUnique,
  };
}

function indexChangeReply(change: IndexOptionsUpdate, before: IndexInfo | undefined): BsonDocument {
  const { expireAfterSeconds, isHidden, isUnique, preparesUnique } = change;
  const { isUnique: wasUnique = false, preparesUnique: wasPrepared = false } = before ?? {};
  const hasTime = expireAfterSeconds !== undefined;
  const isPreparedAnew = !wasUnique && preparesUnique === !wasPrepared;
  return bsonDocumentFromFields({
    expireAfterSeconds_old: hasTime ? before?.expireAfterSeconds : undefined,
    expireAfterSeconds_new: expireAfterSeconds,
    hidden_old: isHidden === undefined ? undefined : (before?.isHidden ?? false),
    hidden_new: isHidden,
    prepareUnique_old: isPreparedAnew ? wasPrepared : undefined,
    prepareUnique_new: isPreparedAnew ? preparesUnique : undefined,
    unique_new: isUnique === true && !wasUnique ? true : undefined,
    forceNonUnique_new: isUnique === false && wasUnique ? true : undefined,
  });
}
