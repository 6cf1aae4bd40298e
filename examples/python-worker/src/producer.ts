/** Adds jobs for worker.py, and prints their progress and results. */
import { defineJob, JobError, open } from "cronosdb";

const countWords = defineJob<{ pages: string[] }, { words: number }>("count-words", {
  retry: { attempts: 3 },
});

const db = await open("./data", { listen: { resp: `:${process.env.RESP_PORT ?? 5484}` } });
console.log(`Waiting for a worker on ${db.addresses.resp}`);

for (const pages of [["to be or not to be", "that is the question"], []]) {
  const handle = await db.jobs.add(countWords, { pages });
  for await (const progress of handle.progress()) console.log("progress:", progress);
  try {
    const { words } = await handle.result();
    console.log("words:", words);
  } catch (error) {
    if (!(error instanceof JobError)) throw error;
    console.log(error.message);
  }
}

await db.close();
