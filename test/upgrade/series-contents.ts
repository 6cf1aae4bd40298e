/**
 * Writes standing queries as they were stored before they had an owning user, and checks that they
 * keep running. The written data must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import type { DatabaseWithoutJobs } from "../../src/engine/library/database-api.ts";
import { until } from "../support/until.ts";

export async function writeSeries(db: DatabaseWithoutJobs): Promise<void> {
  const home = db.series("home");
  await home.createDatabase();
  const copies = "SELECT v INTO copied FROM cpu GROUP BY *";
  const sums = "SELECT sum(v) AS v INTO summed FROM cpu GROUP BY time(1m), *";
  await home.query(`CREATE CONTINUOUS QUERY copies ON home BEGIN ${copies} END`);
  await home.query(`CREATE CONTINUOUS QUERY sums ON home BEGIN ${sums} END`);
  await home.query("CREATE SUBSCRIPTION s ON home.autogen DESTINATIONS ALL 'http://ann:pw@host:1'");
  await home.query("CREATE BINDING b ON home FROM TOPIC readings INTO bound");
  await home.write("cpu v=1 1000000000");
}

/** Checks that the standing queries run. `sent` collects the lines that the subscription sends. */
export async function checkSeries(db: DatabaseWithoutJobs, sent: readonly string[]): Promise<void> {
  const home = db.series("home");
  await home.write("cpu v=2 120000000000");
  await db.events.publish({ topic: "readings", id: "1", at: 1, payload: '{"v":2}' });
  await home.query("RUN CONTINUOUS QUERY sums ON home WHERE time >= 120s AND time < 180s");
  const hasCome = async (measurement: string): Promise<boolean> => {
    return (await home.query(`SELECT v FROM ${measurement} WHERE v = 2`)).length > 0;
  };
  const isDone = async (): Promise<boolean> => {
    const all = await Promise.all(["copied", "summed", "bound"].map(hasCome));
    return all.every(Boolean) && sent.some((lines) => lines.startsWith("cpu v=2 "));
  };
  await until(isDone, { explain: () => "What was defined does not go on" });
  for (const what of ["CONTINUOUS QUERIES", "SUBSCRIPTIONS", "BINDINGS"]) {
    const [shown] = await home.query(`SHOW ${what}`);
    assert.ok(shown !== undefined && !shown.columns.includes("user"), what);
  }
}
