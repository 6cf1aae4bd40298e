/**
 * Executes ALTER DATABASE … RENAME TO. Data is stored by database id, so only the catalog and the
 * texts of definitions change.
 */
import type { StatementOf } from "../../../influxql/ast.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { renameInQueriesAndBindings } from "./rename-in-definitions.ts";

/** Throws if the database does not exist, or if the new name is in use. */
export function renameDatabase(
  tx: Transaction,
  { name, newName }: StatementOf<"alter database">,
  models: SeriesModels,
): void {
  models.catalog.renameDatabase(tx, name, newName);
  renameInQueriesAndBindings(tx, models, (qualifiedName) => {
    return qualifiedName.database === name
      ? { ...qualifiedName, database: newName }
      : qualifiedName;
  });
}
