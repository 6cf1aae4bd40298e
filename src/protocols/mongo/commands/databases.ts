/** Implements listDatabases and dropDatabase. */
import { bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { permittedNamespaces } from "../../../engine/auth/namespace-access.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { mapAsyncInSlices } from "../../../ports/map-in-slices.ts";
import { declareDatabaseOperation } from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";
import { checkDatabaseName } from "../request/names.ts";
import { databaseStatistics } from "./statistics.ts";

const filterContext = { now: 0 };

/** Throws unless the command is sent to the database "admin". */
export function requireAdminDatabase({ args }: CommandCall): void {
  if (args.database === "admin") return;
  const text = `${args.name} may only be run against the admin database.`;
  throw mqlError("Unauthorized", text, { kind: "PERMISSION_DENIED" });
}

/** Returns the namespaces that are valid MongoDB database names and are visible to the user. */
async function databasesFor({ client, context }: CommandCall): Promise<readonly string[]> {
  const names = (await client.server.documents.listNamespaces(context)).filter((name) => {
    try {
      checkDatabaseName(name);
      return true;
    } catch {
      return false;
    }
  });
  // As in MongoDB, "admin" always exists, because clients send server commands to it.
  const all = [...new Set(["admin", ...names])].toSorted();
  const { access } = client.account;
  const usable = new Set(permittedNamespaces(all, undefined, access));
  return all.filter(
    (name) => usable.has(name) || access.roles.mayListDatabase(toBinaryString(name)),
  );
}

async function listDatabases(call: CommandCall): Promise<BsonDocument> {
  requireAdminDatabase(call);
  const { args, client, context } = call;
  const matches = compileListFilter(args.document("filter"));
  const isNameOnly = args.flag("nameOnly") === true;
  let total = 0;
  const names = await databasesFor(call);
  const databases = await mapAsyncInSlices(client.server.clock, names, async (name) => {
    if (isNameOnly) return bsonDocumentFromFields({ name });
    const inDatabase = { ...call, context: context.inNamespace(name) };
    const { bytes, indexBytes } = await databaseStatistics(inDatabase);
    const sizeOnDisk = bytes + indexBytes;
    total += sizeOnDisk;
    return bsonDocumentFromFields({
      name,
      sizeOnDisk: toBsonInt32OrInt64(sizeOnDisk),
      empty: false,
    });
  });
  return bsonDocumentFromFields({
    databases: databases.filter(matches),
    totalSize: isNameOnly ? undefined : toBsonInt32OrInt64(total),
    totalSizeMb: isNameOnly ? undefined : toBsonInt32OrInt64(Math.floor(total / 2 ** 20)),
  });
}

/** Compiles the `filter` argument of a list command into a predicate. */
export function compileListFilter(
  filter: BsonDocument | undefined,
): (document: BsonDocument) => boolean {
  if (filter === undefined || filter.size === 0) return () => true;
  const compiled = compileFilter(filter, filterContext);
  return (document) => compiled.matches(encodeDocument(document));
}

export const databaseCommands: CommandDefinitions = {
  listDatabases: {
    takes: ["filter", "nameOnly", "authorizedDatabases"],
    // Any user may call this, because the result includes only the databases visible to that user.
    operations: "user",
    run: listDatabases,
  },
  dropDatabase: {
    takes: [],
    operations: declareDatabaseOperation(documentOperations.dropAll),
    run({ client, context }) {
      return andThen(client.server.documents.dropAll(context), () => new Map());
    },
  },
};
