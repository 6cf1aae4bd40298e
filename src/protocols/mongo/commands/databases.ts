/** Implements listDatabases and dropDatabase. */
import { documentOf } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { permittedNamespaces } from "../../../engine/auth/namespace-access.ts";
import { mapInOrder } from "../../../engine/documents/soon.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { onDatabase } from "../access.ts";
import type { Call, CommandRows } from "../command.ts";
import { wholeNumber } from "../request/answer.ts";
import { checkDatabaseName } from "../request/names.ts";
import { databaseFigures } from "./figures.ts";

const filterContext = { now: 0 };

/** Throws unless the command is sent to the database "admin". */
export function requireAdmin({ args }: Call): void {
  if (args.database === "admin") return;
  const text = `${args.name} may only be run against the admin database.`;
  throw mqlError("Unauthorized", text, { kind: "PERMISSION_DENIED" });
}

/** Returns the namespaces that are valid MongoDB database names and are visible to the user. */
function databasesFor({ client, context }: Call): readonly string[] {
  const names = client.server.documents.listNamespaces(context).filter((name) => {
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
  return all.filter((name) => usable.has(name) || access.roles.shows(toBinaryString(name)));
}

async function listDatabases(call: Call): Promise<BsonDocument> {
  requireAdmin(call);
  const { args, context } = call;
  const matches = matcher(args.document("filter"));
  const isNameOnly = args.flag("nameOnly") === true;
  let total = 0;
  const databases = await mapInOrder(databasesFor(call), async (name) => {
    if (isNameOnly) return documentOf({ name });
    const inDatabase = { ...call, context: context.inNamespace(name) };
    const { bytes, indexBytes } = await databaseFigures(inDatabase);
    const sizeOnDisk = bytes + indexBytes;
    total += sizeOnDisk;
    return documentOf({ name, sizeOnDisk: wholeNumber(sizeOnDisk), empty: false });
  });
  return documentOf({
    databases: databases.filter(matches),
    totalSize: isNameOnly ? undefined : wholeNumber(total),
    totalSizeMb: isNameOnly ? undefined : wholeNumber(Math.floor(total / 2 ** 20)),
  });
}

/** Compiles the `filter` argument of a list command into a predicate. */
export function matcher(filter: BsonDocument | undefined): (document: BsonDocument) => boolean {
  if (filter === undefined || filter.size === 0) return () => true;
  const compiled = compileFilter(filter, filterContext);
  return (document) => compiled.matches(encodeDocument(document));
}

export const databaseCommands: CommandRows = {
  listDatabases: {
    takes: ["filter", "nameOnly", "authorizedDatabases"],
    // Any user may call this, because the result includes only the databases visible to that user.
    operations: "user",
    run: listDatabases,
  },
  dropDatabase: {
    takes: [],
    operations: onDatabase(documentOperations.dropAll),
    run({ client, context }) {
      client.server.documents.dropAll(context);
      return new Map();
    },
  },
};
