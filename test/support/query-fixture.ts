/** An in-memory shard for InfluxQL tests, which write line protocol and compare JSON results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultEngineSettings, queryLimits } from "../../src/engine/common/settings.ts";
import { SeriesUserManager } from "../../src/engine/series/access/series-users.ts";
import { UserStore } from "../../src/engine/auth/user-store.ts";
import { executeSelect } from "../../src/influxql/execute-select.ts";
import { parseQuery } from "../../src/influxql/parse.ts";
import { SeriesAccessControl } from "../../src/engine/operations/series-access.ts";
import { SeriesApiKeyStore } from "../../src/engine/series/access/series-keys.ts";
import { openSeriesModels } from "../../src/engine/series/state/series-models.ts";
import type { SeriesModels } from "../../src/engine/series/state/series-models.ts";
import { QueryMemoryBudget } from "../../src/engine/series/results/query-memory-budget.ts";
import { QueryService } from "../../src/engine/series/statements/query-service.ts";
import type { SelectExecutor } from "../../src/engine/series/statements/select-statements.ts";
import type { QueryRequest } from "../../src/engine/series/statements/statement-run.ts";
import type { QueryLimits } from "../../src/engine/common/settings.ts";
import { seriesStatistics } from "../../src/engine/series/show/server-statistics.ts";
import { SeriesWriteService } from "../../src/engine/series/results/write-service.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { encodeJsonDocument } from "../../src/protocols/http/influx/encode-json.ts";
import { openTestShard } from "./test-shard.ts";
import type { TestShard } from "./test-shard.ts";

export interface QueryFixture extends TestShard {
  readonly models: SeriesModels;
  readonly writes: SeriesWriteService;
  readonly access: SeriesAccessControl;
  readonly users: UserStore;
  readonly queries: QueryService;
  readonly write: (lines: string) => Promise<void>;
  /** Runs a query and returns its JSON response without the outer "results" wrapper. */
  readonly ask: (text: string, request?: Partial<QueryRequest>) => Promise<string>;
}

/** Opens a fixture with a database "db" and writes `lines` to it. */
export async function openQueryFixture(
  lines = "",
  select: SelectExecutor = executeSelect,
  limits: Partial<QueryLimits & { readonly memoryBytes: number }> = {},
): Promise<QueryFixture> {
  const parts = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const { shard, clock } = parts;
  const models = openSeriesModels(shard, { clock, onError: () => assert.fail() });
  await shard.execute((tx) => models.catalog.createDatabase(tx, "db"));
  const writes = new SeriesWriteService({ shard, clock, models });
  const random = new SeededRandom(1);
  const users = new UserStore(shard, random);
  const keys = new SeriesApiKeyStore({ shard, random, models });
  const access = new SeriesAccessControl({ users, keys, catalog: models.catalog, clock });
  const queries: QueryService = new QueryService({
    ...parts,
    random,
    access: { users: new SeriesUserManager(users, models.catalog), keys },
    models,
    select,
    write: (request) => writes.write(request),
    limits: { ...queryLimits(defaultEngineSettings), ...limits },
    memory: new QueryMemoryBudget(limits.memoryBytes ?? 0),
    stats: () => seriesStatistics(models, queries.registry),
    diagnostics: () => [],
  });
  const write = async (text: string): Promise<void> => {
    await writes.write({ database: "db", lines: Buffer.from(text) });
  };
  const ask = async (text: string, request: Partial<QueryRequest> = {}): Promise<string> => {
    const statements = parseQuery(text);
    const rest = { database: "db", policy: "", isReadOnly: false, chunkRows: 1000 };
    const events = queries.run({ statements, text, ...rest, ...request });
    let json = "";
    for await (const piece of encodeJsonDocument(events, 1n)) json += piece;
    return json.trim().replace(/^\{"results":\[\{"statement_id":0,?(.*)\}\]\}$/, "$1");
  };
  if (lines !== "") await write(lines);
  return { ...parts, models, writes, queries, access, users, write, ask };
}

/** Defines a test that runs the statements in order and checks the result of each. */
export function testQueryResults(
  what: string,
  lines: string,
  cases: readonly (readonly [string, string])[],
): void {
  test(`${what} answers as InfluxDB 1.x`, async () => {
    const { ask } = await openQueryFixture(lines);
    for (const [text, expected] of cases) assert.equal(await ask(text), expected, text);
  });
}
