import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import type { QueryFixture } from "../../../../test/support/query-fixture.ts";
import { Catalog } from "../../../models/series/catalog/catalog.ts";
import {
  RETENTION_CHECK_INTERVAL_MS,
  RETENTION_FIRST_CHECK_DELAY_MS,
  RetentionEnforcer,
} from "./retention-enforcer.ts";

const HOUR_MS = 3_600_000;

interface Kept extends QueryFixture {
  readonly enforcer: RetentionEnforcer;
  /** Moves the clock and waits for the checks that fell due. */
  pass(ms: number): Promise<void>;
  /** Returns the results of SHOW SERIES and SHOW MEASUREMENTS, and the number of shards. */
  known(): Promise<string>;
}

/** Creates a default policy that keeps two hours, in one-hour windows. */
async function openKept(): Promise<Kept> {
  const fixture = await openQueryFixture();
  const { shard, clock, models, ask } = fixture;
  await ask("CREATE RETENTION POLICY short ON db DURATION 2h REPLICATION 1 DEFAULT");
  const enforcer = new RetentionEnforcer({
    shard,
    clock,
    models,
    warn: (text) => assert.fail(text),
  });
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await enforcer.check();
  };
  const known = async (): Promise<string> => {
    const names = [await ask("SHOW SERIES"), await ask("SHOW MEASUREMENTS")];
    const shards = models.storage.windows().length;
    return [...names, shards].join(" ").replaceAll(/"(?:columns|series|name)":/g, "");
  };
  return { ...fixture, enforcer, pass, known };
}

test("RetentionEnforcer drops windows that expired, and series without points", async (t) => {
  const { clock, write, ask, pass, known, enforcer, queries } = await openKept();
  t.after(() => enforcer.close());
  const hour = Math.floor(clock.now() / HOUR_MS);
  const at = (hours: number): string => `${(hour + hours) * HOUR_MS + 1}000000`;
  await write(`m,host=a v=1 ${at(0)}\nm,host=b v=1 ${at(0)}\nn v=1 ${at(0)}\n`);
  await clock.advance(HOUR_MS);
  await write(`m,host=b v=2 ${at(1)}\n`);
  assert.match(await known(), /m,host=a.*m,host=b.*"n".* 2$/);
  // The first window ends within an hour, and is then kept for two more hours.
  await pass(HOUR_MS);
  assert.match(await known(), / 2$/);
  await pass(HOUR_MS + RETENTION_CHECK_INTERVAL_MS);
  assert.doesNotMatch(await known(), /host=a|"n"/);
  assert.match(await known(), /m,host=b.* 1$/);
  assert.match(await ask("SELECT count(v) FROM m"), /,1\]/);
  await pass(HOUR_MS);
  assert.match(await known(), / 0$/);
  assert.doesNotMatch(await known(), /"m/);
  queries.close();
});

test("RetentionEnforcer checks soon after it starts and by itself every half hour", async (t) => {
  const { clock, write, known, enforcer: first, shard, ask, models } = await openKept();
  await write(`m v=1 ${clock.now()}000000`);
  await ask("ALTER RETENTION POLICY short ON db DURATION 6h");
  await clock.advance(3 * HOUR_MS + RETENTION_CHECK_INTERVAL_MS);
  await first.idle();
  assert.match(await known(), / 1$/);
  await first.close();
  await clock.advance(4 * HOUR_MS);
  const enforcer = new RetentionEnforcer({
    shard,
    clock,
    models,
    warn: (text) => assert.fail(text),
  });
  t.after(() => enforcer.close());
  await clock.advance(RETENTION_FIRST_CHECK_DELAY_MS);
  await enforcer.idle();
  await shard.flush();
  assert.match(await known(), / 0$/);
  await write(`m v=1 ${clock.now()}000000`);
  await clock.advance(7 * HOUR_MS + RETENTION_CHECK_INTERVAL_MS);
  await enforcer.idle();
  assert.match(await known(), / 0$/);
});

test("RetentionEnforcer keeps what a shorter policy would delete for a day", async (t) => {
  const { clock, write, known, enforcer, ask, pass } = await openKept();
  t.after(() => enforcer.close());
  await ask("ALTER RETENTION POLICY short ON db DURATION 30d");
  await write(`m v=1 ${clock.now()}000000`);
  await clock.advance(50 * HOUR_MS);
  const shorten = "ALTER RETENTION POLICY short ON db DURATION 1h";
  const warning = /"warning","text":"shards of short with points before \S+, 1 in all, are /;
  assert.match(await ask(shorten), warning);
  await pass(23 * HOUR_MS);
  const told = await ask("SHOW RETENTION POLICIES");
  assert.match(told, warning);
  assert.match(await known(), / 1$/);
  // Run the statement that the warning suggests.
  await ask(/run (ALTER [^"]*)/.exec(told)?.[1] ?? "");
  assert.doesNotMatch(await ask("SHOW RETENTION POLICIES"), /warning/);
  await pass(10 * HOUR_MS);
  assert.match(await known(), / 1$/);
  await ask(shorten);
  await pass(23 * HOUR_MS);
  // Repeating the statement does not restart the grace period.
  await ask(shorten);
  await pass(HOUR_MS);
  assert.match(await known(), / 0$/);
});

test("a new database is created, written and read without listing the others", async (t) => {
  const fixture = await openQueryFixture();
  const enforcer = new RetentionEnforcer({ ...fixture, warn: assert.fail });
  t.after(() => enforcer.close());
  const listings = t.mock.getter(Catalog.prototype, "databases").mock;
  await fixture.ask("CREATE DATABASE other");
  enforcer.changed();
  await fixture.writes.write({ database: "other", lines: Buffer.from("m v=1 0") });
  assert.match(await fixture.ask("SELECT v FROM other..m"), /\[0,1\]/);
  assert.equal(listings.callCount(), 0);
});
