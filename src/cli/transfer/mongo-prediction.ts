/**
 * Simulates the target of one collection in a dry run. The server's existing options and indexes
 * are first copied to a scratch database, so that the source's definitions meet the same conflicts
 * as in a real import.
 */
import { MongoServerError } from "mongodb";
import type { Db } from "mongodb";
import { CronosError } from "../../base/errors.ts";
import type { CollectionCopyDestination } from "./copy-collection.ts";
import { withoutFields } from "./document-fields.ts";
import { DocumentConstraintChecker } from "./document-constraint-checker.ts";
import { asRawCursor } from "./driver-document.ts";
import { documentLabel } from "./insert-batch.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import {
  createCollection,
  createIndex,
  listCollections,
  listIndexes,
} from "./mongo-definitions.ts";
import type { CollectionDefinition } from "./mongo-definitions.ts";
import { toOrdinaryCollection } from "./mongo-timeseries.ts";
import { compareWithStored } from "./stored-documents.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { reportRulesSkippedByDryRun } from "./unchecked-limits.ts";

const UNAUTHORIZED = 13;

interface Dependencies {
  /** The in-memory scratch database. */
  readonly db: Db;
  /** The real target database, or undefined if the server is not running. */
  readonly stored: Db | undefined;
  readonly tally: TransferProgressTracker;
}

export async function createDryRunTarget(
  deps: Dependencies,
  collection: MongoCollection,
): Promise<CollectionCopyDestination> {
  const { db, stored, tally } = deps;
  const { database, name } = collection;
  const existing = await mirror(deps, collection);
  const { options = new Map(), indexes = [] } = existing ?? {};
  const names = new Set(indexes.map((index) => index.get("name")));
  const rules = new DocumentConstraintChecker({
    place: `${database}.${name}`,
    // Ignore the target's validator if the source has one, because the real import then bypasses
    // it.
    options: collection.options.has("validator") ? withoutFields(options, "validator") : options,
    indexes,
    laterIndexes: toOrdinaryCollection(collection).indexes.filter(
      (index) => !names.has(index.get("name")),
    ),
    stored: () => (stored === undefined || existing === undefined ? [] : storedIn(stored, name)),
  });
  const passes = (document: Buffer, fault: string | undefined): boolean => {
    if (fault !== undefined) tally.refuse(documentLabel(collection, document), fault);
    return fault === undefined;
  };
  const sender: CollectionCopyDestination["sender"] = (batch) => async () => {
    const valid = batch.filter((each) => passes(each, rules.validationError(each)));
    const found = stored && (await compareWithStored(stored.collection(name), valid));
    const taken = new Set(found === undefined ? [] : [...found.same, ...found.different]);
    for (const each of valid) {
      if (taken.has(each)) continue;
      if (rules.isEmpty || passes(each, await rules.conflict(each))) tally.wrote(1);
    }
    reportRulesSkippedByDryRun(tally, rules.unchecked());
    return [...taken];
  };
  const indexFault = async (index: string): Promise<string | undefined> => {
    const fault = await rules.indexFault(index);
    reportRulesSkippedByDryRun(tally, rules.unchecked());
    return fault;
  };
  return { db, stored, sender, indexFault, isDryRun: true };
}

/** Copies the server's definition of the collection to the scratch database. */
async function mirror(
  { db, stored, tally }: Dependencies,
  { database, name }: MongoCollection,
): Promise<CollectionDefinition | undefined> {
  if (stored === undefined) return undefined;
  try {
    const [about] = await listCollections(stored, { name });
    if (about === undefined) return undefined;
    await createCollection(db, name, about.options);
    const indexes = await listIndexes(stored, about);
    for (const index of indexes) await createIndex(db, name, index);
    return { ...about, indexes };
  } catch (error) {
    if (!isUnauthorized(error)) throw error;
    reportRulesSkippedByDryRun(tally, [
      `the options and indexes of ${database}.${name} (no access)`,
    ]);
    return undefined;
  }
}

async function* storedIn(db: Db, name: string): AsyncGenerator<Buffer, void> {
  try {
    yield* asRawCursor(db.collection(name).find({}, { raw: true }));
  } catch (cause) {
    if (!isUnauthorized(cause)) throw cause;
    throw new CronosError("PERMISSION_DENIED", `Cannot read ${name}`, { cause });
  }
}

function isUnauthorized(error: unknown): boolean {
  return error instanceof MongoServerError && error.code === UNAUTHORIZED;
}
