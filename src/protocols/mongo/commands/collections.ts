/** Implements create, drop, renameCollection, collMod and listCollections. */
import { areEqual } from "../../../bson/compare.ts";
import { Binary, bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type {
  BucketInfo,
  BucketOptions,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { invalidEnumValueError, mqlError } from "../../../mql/mql-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";
import { declareCollectionOperation, declareDatabaseOperation } from "../access.ts";
import { parseCappedOptions, parseCappedLimitChanges } from "../capped.ts";
import { describeIdIndex, describeCollectionOptions } from "../describe-definitions.ts";
import { parseCollectionExpiry, isTimeseries } from "../collection-expiry.ts";
import { createCommandAccessChecks, isViewInfo, parseViewOptions } from "../view-options.ts";
import type { CommandCall, CommandDefinitions, ScopedOperation } from "../command.ts";
import { replyWithCursor } from "../cursors/reply-with-cursor.ts";
import { ArrayBatchSource } from "../cursors/batch-source.ts";
import type { CommandReply } from "../request/reply.ts";
import { FieldReader } from "../request/fields.ts";
import { requireCollectionName, splitNamespace } from "../request/names.ts";
import { compileListFilter, requireAdminDatabase } from "./databases.ts";
import { modifyIndexOptions } from "./change-index.ts";

const levels = ["off", "strict", "moderate"] as const;
const actions = ["error", "warn"] as const;

export const clusteredIndexOptionName = "clusteredIndex";
const prePostImagesOptionName = "changeStreamPreAndPostImages";
/** Options that are stored and returned, but do not affect how the collection is stored. */
const storageOptions = [
  "storageEngine",
  "indexOptionDefaults",
  "flags",
  // Unlike the other options here, this one has an effect: change streams read it.
  prePostImagesOptionName,
] as const;
/** Options that request an unsupported kind of collection. */
const unsupportedKinds = ["encryptedFields"];

function optionsIn(args: FieldReader): BucketOptions {
  const level = args.text("validationLevel");
  const action = args.text("validationAction");
  return {
    collation: args.document("collation"),
    validator: args.document("validator"),
    validationLevel: level === undefined ? undefined : oneOf(level, levels, "validationLevel"),
    validationAction: action === undefined ? undefined : oneOf(action, actions, "validationAction"),
  };
}

function oneOf<T extends string>(text: string, values: readonly T[], field: string): T {
  const found = values.find((each) => each === text);
  if (found !== undefined) return found;
  throw invalidEnumValueError(`create.${field}`, text);
}

/**
 * Validates the clusteredIndex option. It changes nothing in storage, because documents are always
 * ordered by _id.
 */
function clusteredIndexOf(args: FieldReader): BsonDocument {
  const spec = args.value(clusteredIndexOptionName);
  if (!isDocument(spec)) {
    const text = "is only supported for specific internal collections and vice versa";
    throw mqlError(5979703, `The 'clusteredIndex' legacy format {clusteredIndex: <bool>} ${text}`);
  }
  const fields = FieldReader.of("create.clusteredIndex", spec);
  for (const name of spec.keys()) fields.checkName(name, ["v", "key", "unique", "name"]);
  const key = fields.document("key") ?? fields.missing("key");
  const unique = fields.flag("unique") ?? fields.missing("unique");
  if (!areEqual(key, bsonDocumentFromFields({ _id: 1 }))) {
    const text = "The clusteredIndex option is only supported for key: {_id: 1}";
    throw mqlError("InvalidIndexSpecificationOption", text);
  }
  if (!unique) {
    const text = "The clusteredIndex option requires unique: true to be specified";
    throw mqlError("InvalidIndexSpecificationOption", text);
  }
  return bsonDocumentFromFields({ v: 2, key, name: fields.text("name") ?? "_id_", unique });
}

function create({ args, client, context }: CommandCall): MaybePromise<CommandReply> {
  const bucket = requireCollectionName(args);
  const { options: expiring, expiry } = parseCollectionExpiry(args);
  for (const kind of unsupportedKinds) {
    const value = args.value(kind);
    if (value === undefined || value === false) continue;
    throw mqlError("CommandNotSupported", `Collections with '${kind}' are not supported`);
  }
  const view = parseViewOptions(args);
  const capped = parseCappedOptions(args);
  if (expiring.has("timeseries") && (view ?? capped) !== undefined) {
    const other = view === undefined ? "capped" : "viewOn";
    throw mqlError("InvalidOptions", `'timeseries' is not allowed with '${other}'`);
  }
  const others = new Map<string, BsonValue>(view ?? [...(capped ?? []), ...expiring]);
  for (const name of storageOptions) {
    const value = args.value(name);
    if (value !== undefined) others.set(name, value);
  }
  const clustered = args.value(clusteredIndexOptionName);
  if (clustered !== undefined) others.set(clusteredIndexOptionName, clusteredIndexOf(args));
  const options = { ...optionsIn(args), ...(others.size === 0 ? {} : { others }) };
  const { documents } = client.server;
  return documents.withPreparedDefinition(context, options, () => {
    documents.createBucket(context, bucket, options);
    if (expiry === undefined || view !== undefined) return new Map();
    return andThen(documents.createIndexes(context, bucket, [expiry]), () => new Map());
  });
}

function drop({ args, client, context }: CommandCall): BsonDocument {
  const bucket = requireCollectionName(args);
  const { documents } = client.server;
  const info = documents.findBucket(context, bucket);
  if (info === undefined) return new Map();
  const nIndexesWas = isViewInfo(info)
    ? undefined
    : documents.listIndexes(context, bucket).length + 1;
  documents.dropBucket(context, bucket);
  return bsonDocumentFromFields({ nIndexesWas, ns: `${args.database}.${bucket}` });
}

interface Renaming {
  readonly from: readonly [database: string, collection: string];
  readonly to: readonly [database: string, collection: string];
}

function renamingOf({ args }: CommandCall): Renaming {
  const from = args.text(args.name) ?? args.missing(args.name);
  const to = args.text("to") ?? args.missing("to");
  return { from: splitNamespace(from), to: splitNamespace(to) };
}

function renameOperations(call: CommandCall): readonly ScopedOperation[] {
  const {
    from: [namespace, bucket],
    to,
  } = renamingOf(call);
  const args = [{ namespace: to[0], bucket: to[1] }];
  return [{ namespace, bucket, operation: documentOperations.rename, args }];
}

function rename(call: CommandCall): BsonDocument {
  requireAdminDatabase(call);
  const { args, client } = call;
  const { from, to } = renamingOf(call);
  const [namespace, bucket] = to;
  const dropsTarget = args.flag("dropTarget") === true;
  if (from.join(".") === to.join(".")) {
    throw mqlError("IllegalOperation", "Can't rename a collection to itself");
  }
  const context = call.context.inNamespace(from[0]);
  const { documents } = client.server;
  if (documents.findBucket(context, from[1]) === undefined) {
    const text = `Source collection ${from.join(".")} does not exist`;
    throw mqlError("NamespaceNotFound", text);
  }
  documents.renameBucket(context, from[1], { namespace, bucket, dropsTarget });
  return new Map();
}

function collMod(call: CommandCall): MaybePromise<CommandReply> {
  const { args, client, context } = call;
  const bucket = requireCollectionName(args);
  const { documents } = client.server;
  const info = documents.findBucket(context, bucket);
  if (info === undefined) throw mqlError("NamespaceNotFound", "ns does not exist");
  const options = { ...optionsIn(args), others: updatedStoredOptions(info, args) };
  const change = args.document("index");
  const hasOptions = Object.values(options).some((value) => value !== undefined);
  if (args.flag("dryRun") === true && (change === undefined || hasOptions)) {
    throw mqlError("InvalidOptions", "dry run mode requires an valid index modification.");
  }
  const changed = change === undefined ? new Map() : modifyIndexOptions(call, bucket, change);
  return andThen(changed, (answer) => {
    if (!hasOptions && (change !== undefined || isViewInfo(info))) return answer;
    const validator = options.validator ?? info.options.validator;
    return documents.withPreparedDefinition(context, { validator }, () => {
      // Another collMod may have changed the stored options during a pause.
      const others = updatedStoredOptions(documents.findBucket(context, bucket) ?? info, args);
      documents.changeBucket(context, bucket, { ...options, others });
      return answer;
    });
  });
}

/**
 * Returns `options.others` with collMod's changes to pre- and post-images and capped limits, or
 * undefined if there are no such changes.
 */
function updatedStoredOptions(
  { options }: BucketInfo,
  args: FieldReader,
): BsonDocument | undefined {
  const withImages = bsonDocumentFromFields({
    [prePostImagesOptionName]: args.document(prePostImagesOptionName),
  });
  const given = [...withImages, ...parseCappedLimitChanges(options, args)];
  return given.length === 0 ? undefined : new Map([...(options.others ?? []), ...given]);
}

async function listCollections(call: CommandCall): Promise<CommandReply> {
  const { args, client, context } = call;
  const isNameOnly = args.flag("nameOnly") === true;
  const matches = compileListFilter(args.document("filter"));
  const { access } = client.account;
  const needs = documentOperations.list.needs([], { namespace: args.database });
  const seesAll = access.isUnrestricted || needs.every((each) => access.roles.allows(each));
  const isShown = ({ name, isRemoved }: BucketInfo): boolean => {
    if (isRemoved) return false;
    const key = Buffer.from(name, "utf8").toString("latin1");
    return seesAll || access.mayUse({ key, reads: true, writes: false });
  };
  const encode = (info: BucketInfo): Buffer[] => {
    const document = isShown(info) ? describe(info) : undefined;
    if (document === undefined || !matches(document)) return [];
    if (!isNameOnly) return [encodeDocument(document)];
    const brief = { name: document.get("name"), type: document.get("type") };
    return [encodeDocument(bsonDocumentFromFields(brief))];
  };
  const found = await client.server.documents.listBucketsInSlices(context);
  const documents = (await mapInSlices({ clock: client.server.clock }, found, encode)).flat();
  const cursor = args.document("cursor") ?? new Map<string, BsonValue>();
  const batchSize = FieldReader.of("listCollections.cursor", cursor).count("batchSize");
  const ns = `${args.database}.$cmd.listCollections`;
  return replyWithCursor(call, { ns, source: new ArrayBatchSource(documents), batchSize });
}

function describe(info: BucketInfo): BsonDocument {
  const { name, uuid, options } = info;
  const shown = describeCollectionOptions(options);
  if (isViewInfo(info)) {
    return bsonDocumentFromFields({
      name,
      type: "view",
      options: shown,
      info: bsonDocumentFromFields({ readOnly: true }),
    });
  }
  if (isTimeseries(options)) {
    const readOnly = bsonDocumentFromFields({ readOnly: false });
    return bsonDocumentFromFields({ name, type: "timeseries", options: shown, info: readOnly });
  }
  return bsonDocumentFromFields({
    name,
    type: "collection",
    options: shown,
    info: bsonDocumentFromFields({ readOnly: false, uuid: new Binary(4, uuid) }),
    idIndex: shown.has(clusteredIndexOptionName) ? undefined : describeIdIndex(options),
  });
}

const createFields =
  "collation autoIndexId idIndex capped size max viewOn pipeline timeseries expireAfterSeconds".split(
    " ",
  );
const validation = ["validator", "validationLevel", "validationAction"] as const;

export const collectionCommands: CommandDefinitions = {
  create: {
    changesCatalog: true,
    takes: [
      ...createFields,
      ...validation,
      ...storageOptions,
      ...unsupportedKinds,
      clusteredIndexOptionName,
    ],
    operations: createCommandAccessChecks,
    inTransaction: true,
    run: create,
  },
  drop: {
    takes: [],
    operations: declareCollectionOperation(documentOperations.drop),
    run: drop,
  },
  renameCollection: {
    takes: ["to", "dropTarget"],
    operations: renameOperations,
    run: rename,
  },
  collMod: {
    takes: ["index", "dryRun", "cappedSize", "cappedMax", prePostImagesOptionName, ...validation],
    operations: declareCollectionOperation(documentOperations.create),
    run: collMod,
  },
  listCollections: {
    takes: ["filter", "nameOnly", "authorizedCollections", "cursor"],
    operations: declareDatabaseOperation(documentOperations.list),
    run: listCollections,
  },
};
