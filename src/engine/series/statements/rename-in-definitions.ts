/**
 * Rewrites the stored statements of continuous queries and bindings when a database or measurement
 * that they name is renamed.
 */
import type { SelectStatement, Source, Statement } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { SeriesModels } from "../state/series-models.ts";

/** The qualified name of a measurement. `name` is "" for a reference to a database alone. */
interface QualifiedName {
  readonly database: string;
  readonly name: string;
}

export type QualifiedNameMapper = (place: QualifiedName) => QualifiedName;

export function renameInQueriesAndBindings(
  tx: Transaction,
  { continuousQueries, bindings, statements }: SeriesModels,
  rename: QualifiedNameMapper,
): void {
  for (const query of continuousQueries.list()) {
    const text = renamedText(statements.parse(query.content.text), rename);
    if (text === undefined) continue;
    continuousQueries.put(tx, { ...query, content: { ...query.content, text } });
  }
  for (const binding of bindings.list()) {
    const text = renamedText(statements.parse(binding.content.text), rename);
    if (text === undefined) continue;
    bindings.put(tx, { ...binding, content: { ...binding.content, text } });
  }
}

/** Returns undefined if no name in the statement changes. */
function renamedText(
  statement: Statement | undefined,
  rename: QualifiedNameMapper,
): string | undefined {
  let changes = 0;
  const renamed = renamedStatement(statement, (place) => {
    const { database, name } = rename(place);
    if (database !== place.database || name !== place.name) changes++;
    return { database, name };
  });
  return renamed === undefined || changes === 0 ? undefined : printStatement(renamed);
}

function renamedStatement(
  statement: Statement | undefined,
  rename: QualifiedNameMapper,
): Statement | undefined {
  switch (statement?.kind) {
    case "create continuous query": {
      const { database } = rename({ database: statement.database, name: "" });
      return { ...statement, database, select: renamedSelect(statement.select, rename) };
    }
    case "create binding": {
      const { into } = statement;
      const { database, name } = rename({ database: statement.database, name: into.name });
      return { ...statement, database, into: { ...into, name } };
    }
    default:
      return undefined;
  }
}

function renamedSelect(select: SelectStatement, rename: QualifiedNameMapper): SelectStatement {
  const { into } = select;
  const sources = select.sources.map((source) => renamedSource(source, rename));
  if (into === undefined) return { ...select, sources };
  const target = rename(into);
  // Keep the name in a target such as INTO means.[host], where it is only a prefix of other
  // measurements.
  const name = into.splitBy === undefined ? target.name : into.name;
  return { ...select, into: { ...into, database: target.database, name }, sources };
}

function renamedSource(source: Source, rename: QualifiedNameMapper): Source {
  switch (source.kind) {
    case "measurement":
      return { ...source, ...rename({ database: source.database, name: source.name }) };
    case "subquery":
      return { ...source, statement: renamedSelect(source.statement, rename) };
    case "join":
      return { ...source, sources: source.sources.map((each) => renamedSide(each, rename)) };
    default:
      return { ...source, sources: source.sources.map((each) => renamedSource(each, rename)) };
  }
}

/**
 * Renames one side of a join. The old name becomes its alias, because the join's fields are
 * qualified with that name.
 */
function renamedSide(side: Source, rename: QualifiedNameMapper): Source {
  const renamed = renamedSource(side, rename);
  if (side.kind !== "measurement" || renamed.kind !== "measurement") return renamed;
  const isSame = renamed.name === side.name || side.alias !== "";
  return isSame ? renamed : { ...renamed, alias: side.name };
}
