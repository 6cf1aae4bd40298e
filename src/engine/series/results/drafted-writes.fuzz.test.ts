/** A drafted commit must have the effect of one step, whatever happens before it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { commitPoints, linesOf, watchDrafts } from "../../../../test/support/drafted-points.ts";
import type { PointsWrite } from "../../../../test/support/drafted-points.ts";
import { EngineFixture, T0 } from "../../../../test/support/engine-fixture.ts";
import { reportSeedOnFailure, seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import type { CronosError } from "../../../base/errors.ts";
import type { LineIngestInput } from "../../../models/series/lines/line-ingest-input.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { DraftedWrites } from "./drafted-writes.ts";

const { build } = DraftedWrites.prototype;
const create = "CREATE DATABASE db; CREATE RETENTION POLICY p ON db DURATION INF REPLICATION 1";
const statements = [
  "DROP MEASUREMENT m0",
  "DROP SERIES WHERE r = 'r1'",
  "DELETE FROM m1",
  `DROP DATABASE db; ${create}`,
  `DROP RETENTION POLICY p ON db; ${create}`,
  "ALTER RETENTION POLICY p ON db DEFAULT",
  "ALTER RETENTION POLICY autogen ON db SHARD DURATION 1d",
  "ALTER MEASUREMENT m0 RENAME TO m3",
  "ALTER MEASUREMENT m0 RENAME TAG h TO z",
  "ALTER MEASUREMENT m0 RENAME TAG r VALUE 'r0' TO 'r1'",
  "ALTER MEASUREMENT m0 RENAME FIELD v TO w",
  "ALTER MEASUREMENT m0 DROP FIELD v",
  "ALTER MEASUREMENT m0 FIELD i SET TYPE float",
];
const state = `SHOW MEASUREMENTS; SHOW SERIES; SHOW FIELD KEYS; SHOW SERIES WHERE r = 'r1';
  SHOW TAG VALUES WITH KEY = h; SELECT * FROM autogen./m/, p./m/ GROUP BY *`;
const fields = ["v=#.5", "v=#,i=#i", 's="a\n#"', "b=t,v=#", "u=184467440737095516#u"];

const failure = ({ message, details }: CronosError) => ({ message, details });

function randomWrite(random: SeededRandom, count: number): PointsWrite {
  const precision = random.below(2) === 0 ? "s" : "ms";
  const lines = linesOf(count, () => {
    const tags = [
      `h=h${random.below(8) === 0 ? "\\ " : ""}${random.below(12)}`,
      `r=r${random.below(2)}`,
    ];
    if (random.below(8) === 0) tags.reverse();
    const kind = random.below(300) === 0 ? "v=t" : must(fields[random.below(fields.length)]);
    const time = (T0 - random.below(3) * 5 * 86_400_000) / (precision === "s" ? 1000 : 1);
    const name = `m${random.below(20) === 0 ? random.below(6) : random.below(2)}`;
    return `${name},${tags.join(",")} ${kind.replaceAll("#", String(random.below(10)))} ${time}`;
  });
  return { lines, precision, ...(random.below(3) === 0 && { policy: "p" }) };
}

async function outcomeOf(t: TestContext, seed: number, isDrafted: boolean): Promise<unknown[]> {
  const random = new SeededRandom(seed);
  const fixture = await EngineFixture.start(t);
  const query = (text: string) => fixture.engine.series("db").query(text).catch(failure);
  const write = ({ lines, ...options }: PointsWrite) => {
    const request = { database: "db", lines: Buffer.from(lines), ...options };
    return fixture.engine.seriesWrites.write(request).then(({ message }) => message);
  };
  const outcomes: unknown[] = [await query(create)];
  const seen = new Set<DraftedWrites>();
  async function disturbed(
    this: DraftedWrites,
    ...[sources, transaction]: Parameters<typeof build>
  ) {
    // A rejected line can cause a second call, which must not draw random numbers.
    if (seen.has(this)) return build.call(this, sources, transaction);
    seen.add(this);
    const other = randomWrite(random, random.below(3));
    let left = random.below(8);
    let written: Promise<unknown> | undefined;
    function* interrupted(): Iterable<LineIngestInput> {
      for (const source of sources()) {
        if (left-- === 0) written = write(other);
        yield source;
      }
    }
    if (isDrafted) await build.call(this, interrupted, transaction);
    outcomes.push(await (written ?? write(other)));
    const statement = statements[random.below(2 * statements.length)];
    if (statement !== undefined) outcomes.push(await query(statement));
    if (random.below(4) === 0) await fixture.engine.seriesModels.points.seal();
  }
  const { mock } = t.mock.method(DraftedWrites.prototype, "build", disturbed);
  for (let round = 0; round < 6; round++) {
    if (random.below(3) === 0) {
      const max = { series: random.below(3) * 60, valuesPerTag: random.below(4) * 7 };
      fixture.engine.seriesWrites.changeMaxima(max);
    }
    const writes = Array.from({ length: 5 }, () => randomWrite(random, random.below(16)));
    outcomes.push(await commitPoints(fixture.engine, writes).catch(failure));
    if (random.below(6) === 0) await fixture.kill();
    outcomes.push(await write(randomWrite(random, 10)));
    outcomes.push(await fixture.engine.series("db").query(state));
  }
  mock.restore();
  assert.equal(fixture.engine.seriesModels.index.observers.size, 0);
  await fixture.stop();
  return outcomes;
}

test("drafted points act like points that are parsed in the commit", async (t) => {
  const applied = watchDrafts(t);
  for (const seed of seeds(8, 300)) {
    await reportSeedOnFailure(seed, async () => {
      assert.deepEqual(await outcomeOf(t, seed, true), await outcomeOf(t, seed, false));
    });
  }
  assert.ok(applied().filter(Boolean).length > applied().length / 20);
});
