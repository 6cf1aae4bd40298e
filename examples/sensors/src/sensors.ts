/** Stores a reading per minute for a day, and hourly summaries for a year. Reports silent sensors. */
import { defineJob, open } from "cronosdb";
import type { AlertEvent } from "cronosdb";

const minute = 60_000;
const hour = 60 * minute;

const db = await open(":memory:");
const home = db.series("home");

await home.query(`
  CREATE DATABASE home WITH DURATION 1d NAME raw;
  CREATE RETENTION POLICY yearly ON home DURATION 52w REPLICATION 1;
  CREATE CONTINUOUS QUERY summarize ON home BEGIN
    SELECT mean(celsius), max(celsius) INTO yearly.hourly FROM temperature GROUP BY time(1h), room
  END
`);

function record(room: string, celsius: number, time = db.clock.now()): Promise<void> {
  return home.write([{ measurement: "temperature", tags: { room }, fields: { celsius }, time }]);
}

async function printSummaries(title: string): Promise<void> {
  console.log(title);
  const rows = home.rows<{ time: number; room: string; mean: number; max: number }>(
    "SELECT room, mean, max FROM yearly.hourly",
  );
  for await (const { time, room, mean, max } of rows) {
    console.log(`  hour ${(time - start) / hour}, ${room}: mean ${mean.toFixed(1)}, max ${max}`);
  }
}

await db.clock.advance(hour - (db.clock.now() % hour));
const start = db.clock.now();

// A sensor is silent if it has reported in the last day, but not in the last five minutes.
await home.rules.set({
  name: "SilentSensor",
  query: "last_over_time(temperature_celsius[1d]) unless last_over_time(temperature_celsius[5m])",
  topic: "sensor-alerts",
});
db.jobs.work(defineJob<AlertEvent>("sensor-alerts"), {}, ({ status, labels }) => {
  const state = status === "firing" ? "silent" : "back";
  console.log(
    `Minute ${(db.clock.now() - start) / minute}: the ${labels["room"]} sensor is ${state}`,
  );
});

for (let minutes = 0; minutes < 120; minutes++) {
  await record("attic", 20 + Math.floor(minutes / 10));
  if (minutes < 30 || minutes >= 45) await record("cellar", 12);
  await db.clock.advance(minute);
}
await db.clock.advance(minute);
await printSummaries("After two hours:");

// The simulated sensors stop here.
await home.rules.remove("SilentSensor");

// A reading that arrives late corrects the summary of its hour.
await record("cellar", 18, start + minute / 2);
await db.clock.advance(48 * hour);
await printSummaries("After a late reading, and two more days:");

const [raw] = await home.query("SELECT celsius FROM temperature");
console.log("Raw readings left:", raw?.rows.length ?? 0);
await db.close();
