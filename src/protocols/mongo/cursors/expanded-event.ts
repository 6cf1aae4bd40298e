/** Builds the extra fields that change events have with showExpandedEvents. */
import { areEqual } from "../../../bson/compare.ts";
import { Binary, bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonDocument, BsonFieldValues } from "../../../bson/types.ts";
import type {
  BucketOptions,
  BucketDefinitionChange,
  DocumentChange,
  IndexRequest,
} from "../../../engine/documents/documents-api.ts";
import {
  describeIdIndex,
  describeIndex,
  describeCollectionOptions,
} from "../describe-definitions.ts";

const SUBTYPE_UUID = 4;

export function expandedEventFields(change: DocumentChange): BsonFieldValues {
  const { kind, uuid, was, is, to, droppedUuid } = change;
  const collectionUUID = uuidOf(uuid);
  if (kind === "modify" && was !== undefined && is !== undefined) {
    return { collectionUUID, ...modification(was, is, collectionUUID) };
  }
  let described: BsonFieldValues | undefined;
  const index = (is ?? was)?.index;
  if (index !== undefined) described = { indexes: [describeIndex(index)] };
  else if (is !== undefined) described = creation(is.options);
  else if (to !== undefined) {
    const targetNamespace = bsonDocumentFromFields({ db: to.namespace, coll: to.bucket });
    described = { to: targetNamespace, dropTarget: uuidOf(droppedUuid) };
  }
  return { collectionUUID, operationDescription: described && bsonDocumentFromFields(described) };
}

function uuidOf(bytes: Buffer | undefined): Binary | undefined {
  return bytes && new Binary(SUBTYPE_UUID, bytes);
}

function creation(options: BucketOptions): BsonFieldValues {
  const shown = describeCollectionOptions(options);
  const hasIdIndex = !["viewOn", "clusteredIndex", "timeseries"].some((name) => shown.has(name));
  const idIndex = hasIdIndex ? describeIdIndex(options) : undefined;
  return { ...Object.fromEntries(shown), idIndex };
}

function modification(
  was: BucketDefinitionChange,
  is: BucketDefinitionChange,
  uuid?: Binary,
): BsonFieldValues {
  const shown = Object.fromEntries(describeCollectionOptions(was.options));
  const collectionOptions = bsonDocumentFromFields({ uuid, ...shown });
  if (was.index === undefined || is.index === undefined) {
    return {
      operationDescription: difference(optionsOf(is.options), optionsOf(was.options)),
      stateBeforeChange: bsonDocumentFromFields({ collectionOptions }),
    };
  }
  const before = indexOptionsOf(was.index);
  const after = indexOptionsOf(is.index);
  const changed = Object.fromEntries(difference(after, before));
  const index = bsonDocumentFromFields({ name: is.index.name, ...changed });
  return {
    operationDescription: bsonDocumentFromFields({ index }),
    stateBeforeChange: bsonDocumentFromFields({
      collectionOptions,
      indexOptions: difference(before, after),
    }),
  };
}

/**
 * Returns a collection's options including default values, so that a change back to a default is
 * reported.
 */
function optionsOf(options: BucketOptions): BsonFieldValues {
  const { validator = new Map(), validationLevel, validationAction, others = [] } = options;
  return { validator, validationLevel, validationAction, ...Object.fromEntries(others) };
}

function indexOptionsOf(index: IndexRequest): BsonFieldValues {
  const { expireAfterSeconds, isHidden: hidden, isUnique: unique, preparesUnique = false } = index;
  return { expireAfterSeconds, hidden, unique, prepareUnique: preparesUnique };
}

/** Returns the fields of `own` that are missing or different in `other`. */
function difference(own: BsonFieldValues, other: BsonFieldValues): BsonDocument {
  return new Map(
    [...bsonDocumentFromFields(own)].filter(([name, value]) => !areEqual(value, other[name])),
  );
}
