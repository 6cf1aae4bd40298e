/** `npm run demo`: three jobs on an embedded database. One of them fails twice and is retried. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "cronosdb";

const jobs = [
  { id: "welcome-ann", in: 500, payload: "Welcome, Ann" },
  { id: "invoice-17", in: 1000, payload: "Your invoice" },
  { id: "reminder-bob", in: 2000, payload: "Your trial ends tomorrow" },
];

const directory = await mkdtemp(join(tmpdir(), "cronosdb-demo-"));
const db = await open(directory);
const start = db.clock.now();

function log(what, id, details) {
  const seconds = ((db.clock.now() - start) / 1000).toFixed(1);
  process.stdout.write(`${seconds} s  ${what.padEnd(9)}  ${id.padEnd(12)}  ${details}\n`);
}

// The first retry comes after 500 ms, and each further one after twice as long.
await db.events.configureTopic("mail", { retryBackoffMs: 500 });

for (const job of jobs) {
  await db.events.publish({ topic: "mail", ...job });
  log("scheduled", job.id, `due in ${job.in} ms`);
}

await new Promise((allDone) => {
  let left = jobs.length;
  const onFailure = ({ event, error }) => log("failed", event.id, `${error.message}; will retry`);
  db.events.work({ topic: "mail", onFailure }, async (event) => {
    log("fired", event.id, `attempt ${event.attempt}`);
    if (event.id === "invoice-17" && event.attempt < 3) throw new Error("Mail server is busy");
    await event.ack(); // resolves when it is on disk; returning would acknowledge the job, too
    log("finished", event.id, `sent "${Buffer.from(event.payload).toString()}"`);
    if (--left === 0) allDone();
  });
});

await db.close();
await rm(directory, { recursive: true });
process.stdout.write(`\nAll ${jobs.length} jobs are done. The code is in examples/demo.js.\n`);
